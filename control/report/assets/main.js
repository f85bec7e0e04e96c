// Put the page together, follow the link, and say so if anything goes wrong.

function toTimeline() {
  toCard("timeline");
}

/** Go to the line of a log if there is one, otherwise to the timeline. */
function toLineOrTimeline(logLine) {
  if (logLine) showLogLine(logLine);
  toCard(logLine ? "logs" : "timeline");
}

function toCard(id) {
  const calm = matchMedia("(prefers-reduced-motion: reduce)").matches;
  document.getElementById(id)?.scrollIntoView({ behavior: calm ? "auto" : "smooth", block: "start" });
}

function focusFinding(finding) {
  const margin = Math.max(finding.ops.length ? 5000 : 500000, (finding.end - finding.start) * 0.4);
  setView(finding.start - margin, finding.end + margin, axisStart());
  if (finding.ops.length) { pin(finding.ops[0]); reveal(finding.ops[0]); }
  else setCursor(finding.start);
}

/** Zoom to the window of an anomaly, with enough of its past to see where its state came from. */
function focusAnomaly(place) {
  const anomaly = app.data.anomalies[place];
  app.anomaly = place;
  markAnomaly(anomaly);
  const window = Math.max(4000, anomaly.end - anomaly.start);
  const calls = (rows, windows) => rows.map((row) => app.ops.call[row]).filter((call) => call > anomaly.start - windows * window);
  const from = Math.min(anomaly.start, ...calls(anomaly.steps.slice(-6).map((step) => step.op), 4), ...calls(anomaly.witness.map((one) => one.op).filter((row) => row !== null), 25));
  const to = proofEnd(anomaly);
  if (anomaly.key !== null) setQuery(keyQuery(anomaly.key));
  // What logs tell is but a moment: then it is the surroundings that say something.
  const margin = Math.max((to - from) * 0.12, anomaly.ops.length ? 200 : 2e5);
  setView(from - margin, to + margin, axisStart());
  setCursor(anomaly.moment);
  const last = anomaly.rejected[0]?.op ?? anomaly.steps.at(-1)?.op;
  if (last !== undefined) reveal(last);
}

/** Where the proof of an anomaly ends; what was seen again much later would only make the rest tiny. */
function proofEnd(anomaly) {
  const moments = anomaly.facts.map((fact) => fact.at).filter((at) => at !== null);
  while (moments.length > 2 && moments.at(-1) - moments.at(-2) > 5 * (moments.at(-2) - moments[0])) moments.pop();
  return moments.length > 2 && moments.at(-2) > moments[0] ? moments.at(-1) : anomaly.end;
}

/** Widen the view to the interrupted calls of an anomaly, and to the beginning of the last fault before it. */
function includeFault(anomaly) {
  const { from, to } = app.view;
  const interrupted = anomaly.witness.filter((one) => one.op !== null && app.ops.outcome[one.op] >= OUTCOMES.indexOf("info"));
  let start = Math.min(from, ...interrupted.map((one) => app.ops.call[one.op]));
  const spans = app.data.faults.filter((fault) => fault.applied !== null && fault.applied <= anomaly.end && fault.bit !== false).map(faultSpan);
  const last = spans.sort((one, other) => one[1] - other[1]).at(-1);
  if (last) start = Math.min(start, last[0]);
  const margin = (to - start) * 0.08;
  if (start < from) setView(start - margin, to + margin, axisStart());
}

/** What is wrong with a node, and not with operations, shows in the lanes of the nodes. */
function showCause(data) {
  if (data.anomalies.length) { focusAnomaly(0); includeFault(data.anomalies[0]); }
  if (data.verdict === "invalid" && !data.anomalies[0]?.ops.length) setGroup("node");
}

function legend() {
  const item = (name, text) => el("span", {}, el("i", { class: "glyph g-" + name, "aria-hidden": "true" }), text);
  return [item("ok", "ok"), item("ok-read", "ok read"), item("fail", "fail: no effect"), item("info", "info: outcome unknown")];
}

function timelineCard(data) {
  const detail = el("div", { class: "detail", id: "detail", "aria-live": "polite" });
  const now = el("div", { class: "readout", id: "readout" });
  const isEmpty = data.verdict === "error" && data.end === 0;
  return el("section", { class: "card", id: "timeline", "aria-label": "timeline", hidden: isEmpty },
    el("header", {}, el("h2", {}, "Timeline"), el("div", { class: "row soft side legend" }, legend())),
    filterControls(), timelinePanel(), nodesLegend(), readout(now), detailPanel(detail), keyHelp(),
    data.tracks.length ? el("div", { class: "row soft legend" }, el("span", {}, "roles"), tracksLegend()) : null,
    wordsPanel(data));
}

function build(data) {
  adopt(data);
  const root = document.documentElement;
  const dark = matchMedia("(prefers-color-scheme: dark)");
  root.dataset.theme = dark.matches ? "dark" : "light";
  readTheme();
  dark.addEventListener("change", () => setTheme(dark.matches ? "dark" : "light"));
  const page = document.getElementById("page");
  const fallback = document.getElementById("fallback");
  const words = fallback.querySelector("pre").textContent;
  const copyButton = el("button", { class: "no-print", onclick: () => copy(words, copyButton) }, "copy");
  page.append(...[
    headerPanel(data), timelineCard(data),
    ...data.anomalies.map((anomaly, i) => anomalyPanel(data, anomaly, i)),
    logPanel(data), verdictPanel(data), faultPanel(data), latencyPanel(data),
    el("section", { class: "card", id: "in-words", "aria-label": "text report" }, el("details", {},
      el("summary", {}, "The report as plain text"), copyButton, el("pre", {}, words))),
  ].filter((part) => part !== null));
  fallback.hidden = true;
  page.hidden = false;
  for (const steps of page.querySelectorAll(".steps .scroll")) steps.scrollTop = steps.scrollHeight;
  layoutLanes();
  if (!followLink()) showCause(data);
  keepLink();
  addEventListener("hashchange", followLink);
  addEventListener("resize", () => redraw());
  addEventListener("beforeprint", () => print(true));
  addEventListener("afterprint", () => print(false));
  redraw();
  draw(performance.now());
  root.dataset.ops = String(data.ops.index.length);
  root.dataset.state = "ready";
  root.dataset.firstPictureMs = String(Math.round(performance.now()));
}

/** On paper the page is light, and nothing is hidden behind a scroll bar. */
function print(is) {
  const root = document.documentElement;
  isPrinting = is;
  if (is) print.theme = root.dataset.theme;
  const details = document.getElementById("run-details");
  if (is) print.wasOpen = details.open;
  details.open = is || print.wasOpen;
  root.dataset.theme = is ? "light" : print.theme;
  readTheme();
  for (const paint of painters.view) paint();
}

/** For tests and the curious: what is looked at, and how fast it was drawn. Read only. */
Object.defineProperty(window, "labrys", { value: Object.freeze({
  get view() { return { from: app.view.from, to: app.view.to }; },
  get matching() { return app.matching; },
  get operations() { return app.ops.index.length; },
  get selected() { return app.pinned < 0 ? null : app.ops.index[app.pinned]; },
  get cursor() { return app.cursor; },
  get group() { return app.group; },
  get filter() { return app.query; },
  get lanes() { return lanes.labels.filter(Boolean); },
  get link() { return linkText(); },
  get frames() { return { paint: [...frames.paint], interval: [...frames.interval] }; },
  get firstPictureMs() { return Number(document.documentElement.dataset.firstPictureMs); },
}) });

function sayError(error) {
  const root = document.documentElement;
  root.dataset.state = "failed";
  root.dataset.error = String(error && error.stack ? error.stack : error);
  document.getElementById("fallback").hidden = false;
  document.getElementById("fallback").prepend(el("p", {}, `The page could not be drawn (${error}). The report follows as plain text.`));
}

addEventListener("error", (event) => sayError(event.error ?? event.message));
addEventListener("unhandledrejection", (event) => sayError(event.reason));
unpack(document.getElementById("data").textContent).then(build).catch(sayError);
