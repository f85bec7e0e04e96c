// The cards of the anomalies: one for each kind, the clearest of its kind open, the others folded.
// Everything that they say was computed in Python; here it is only put on the page.

const NS = "http://www.w3.org/2000/svg";
const ORDINARY = { ww: "wrote before", wr: "wrote what was read", rw: "read before it was written", realtime: "completed before", process: "ran earlier in the same process" };

/** Make an SVG element; strings among the children become text nodes, as in `el`. */
function svg(tag, props, ...children) {
  const node = document.createElementNS(NS, tag);
  for (const [name, value] of Object.entries(props || {}))
    if (value !== null && value !== undefined) node.setAttribute(name, String(value));
  for (const child of children.flat(Infinity))
    if (child !== null && child !== undefined)
      node.append(child instanceof Node ? child : document.createTextNode(String(child)));
  return node;
}

const sameKind = (one, other) => one.checker === other.checker && one.kind === other.kind;
const subject = (anomaly) => (anomaly.key === null ? "the history" : `key ${anomaly.key}`);

function anomalyName(anomaly) {
  if (anomaly.ways.length) return `Why ${subject(anomaly)} is ${anomaly.checker === "linearizable" ? "not linearizable" : "invalid"}`;
  return `${anomaly.checker}${anomaly.kind === anomaly.checker ? "" : `: ${anomaly.kind}`}${anomaly.key === null ? "" : ` in key ${anomaly.key}`}`;
}

/** What the timeline numbers: the steps of a prefix, the transactions of a cycle, or the facts. */
function markPoints(anomaly) {
  const at = (row) => app.ops.call[row];
  const points = anomaly.cycle
    ? anomaly.cycle.txns.filter((txn) => txn.op !== null).map((txn) => ({ op: txn.op, at: at(txn.op), name: txn.name }))
    : anomaly.facts.map((fact, i) => ({ op: fact.op ?? null, at: fact.at, name: String(i + 1), isWrong: isWrongFact(anomaly, i) })).filter((point) => point.op !== null);
  anomaly.steps = points;
  anomaly.steps_cut = 0;
  anomaly.rejected = [];
  anomaly.state = null;
}

const isWrongFact = (anomaly, place) => anomaly.witness.some((one) => one.is_wrong && (one.fact === null ? one.op === anomaly.facts[place].op : one.fact === place));

/** Return the card of an anomaly with those of its kind folded into it; null if it is such a one. */
function anomalyPanel(data, anomaly, place) {
  if (anomaly.ways.length) chooseWay(anomaly, 0);
  else markPoints(anomaly);
  const kin = data.anomalies.map((_, i) => i).filter((i) => sameKind(data.anomalies[i], anomaly));
  if (kin[0] !== place) return null;
  return el("section", { class: "card anomaly", id: `anomaly-${place}-card`, "data-checker": anomaly.checker, "data-kind": anomaly.kind },
    folded(data, place, place === 0, "h2", kin.length - 1),
    kin.length > 1 ? el("div", { class: "kin" },
      el("p", { class: "soft" }, `${kin.length - 1} more of this kind`),
      kin.slice(1).map((i) => folded(data, i, false, "h3"))) : null);
}

/** A heading that unfolds its anomaly; what is inside is made when it is first opened. */
function folded(data, place, isOpen, heading, more = 0) {
  const anomaly = data.anomalies[place];
  const body = el("div", { class: "anomaly-body" });
  const show = el("button", { class: "side no-print", "data-action": "show", onclick: (event) => {
    event.preventDefault();
    event.stopPropagation();
    focusAnomaly(place);
    toTimeline();
  } }, "show on the timeline");
  // Whoever unfolds one wants the timeline to speak of it as well.
  const unfold = (event) => { if (!details.open) { event.preventDefault(); focusAnomaly(place); } };
  const details = el("details", { id: `anomaly-${place}`, class: "anomaly-fold", "data-anomaly": place, open: isOpen, "aria-label": anomalyName(anomaly) },
    el("summary", { onclick: unfold }, el(heading, {}, anomalyName(anomaly)),
      el("span", { class: "soft" }, `${seconds(anomaly.start)} – ${seconds(anomaly.end)}`),
      el("span", { class: "soft in-short", title: anomaly.title }, titleOf(anomaly)),
      more ? el("span", { class: "soft" }, `and ${more} more`) : null, show),
    body);
  const fill = () => {
    if (body.firstChild) return;
    body.append(...anomalyBody(anomaly, place).filter((node) => node !== null));
    for (const list of body.querySelectorAll(".steps .scroll")) list.scrollTop = list.scrollHeight;
  };
  if (isOpen) fill();
  details.addEventListener("toggle", () => { if (details.open) fill(); });
  return details;
}

// Whichever anomaly the timeline is told to show is unfolded, so that both speak of the same one.
let looked = app.anomaly;
Object.defineProperty(app, "anomaly", {
  get: () => looked,
  set: (place) => {
    looked = place;
    const details = document.getElementById(`anomaly-${place}`);
    if (!details) return;
    details.closest(".card").querySelector(".anomaly-fold").open = true; // it hides those of its kind
    details.open = true;
  },
});

function anomalyBody(anomaly, place) {
  const isOnTop = place === 0; // its sentence and its picture open the page
  return [
    isOnTop ? null : el("p", { class: "anomaly-title" }, anomaly.title),
    isOnTop ? null : anomalyPicture(anomaly),
    levelsLine(anomaly),
    aloneTable(anomaly), // the proof that needs nothing else comes first
    exchangeTable(anomaly),
    anomaly.ways.length ? wayView(anomaly, place) : null,
    anomaly.cycle ? cycleNotes(anomaly) : null,
    anomaly.facts.length ? factTable(anomaly) : null,
    el("div", { class: "mores" },
      !anomaly.ops.length ? null : el("details", { class: "more" },
        el("summary", {}, `${anomaly.ops.length === 1 ? "1 operation" : `${anomaly.ops.length} operations`} near the anomaly` + (anomaly.ops_cut ? ` (${anomaly.ops_cut} earlier ones left out)` : "")),
        opTable(anomaly.ops, (row) => opMark(anomaly, row))),
      el("details", { class: "more" }, el("summary", {}, "the checker's full message"), el("pre", {}, anomaly.message)),
      !anomaly.alone.length ? null : el("details", { class: "more" }, el("summary", {}, "the minimal history as JSON lines"), el("pre", { "data-pasted": "" }, anomaly.pasted))),
  ];
}

/** The heading names the kind already. */
const titleOf = (anomaly) => (anomaly.title.startsWith(`${anomaly.kind}: `) ? anomaly.title.slice(anomaly.kind.length + 2) : anomaly.title);

function opMark(anomaly, row) {
  const way = anomaly.ways[0];
  const step = way ? way.steps.findIndex((one) => one.op === row) : -1;
  if (step >= 0) return String(way.steps_cut + step + 1);
  const txn = anomaly.cycle?.txns.find((one) => one.op === row);
  return txn ? txn.name : way?.rejected.some((one) => one.op === row) ? "✗" : "";
}

function levelsLine(anomaly) {
  if (!anomaly.levels) return null;
  const { rules_out: out, survives } = anomaly.levels;
  return el("p", { class: "levels" }, "Rules out ", el("b", {}, out.join(", ")), " and every stronger level. The strongest levels that allow it: ",
    el("b", {}, survives.length ? survives.join(", ") : "none of the checked levels"), ".");
}

/** An operation that can be clicked: it is shown on the timeline. It says what it is, or `words`. */
function opLink(row, words = null) {
  return el("button", { class: "op-link", title: "show on the timeline", "data-op": app.ops.index[row], onclick: () => { goTo(row); toTimeline(); } },
    words === null ? [el("span", { class: "mono" }, app.ops.label[row]), el("span", { class: "soft" }, ` op ${app.ops.index[row]}`)] : el("span", { class: "soft" }, words));
}

function showFact(fact) {
  if (fact.op != null) goTo(fact.op);
  else if (fact.at !== null) { setView(fact.at - 2.5e5, fact.at + 2.5e5); setCursor(fact.at); }
  toLineOrTimeline(fact.log_line);
}

function factTable(anomaly) {
  const ops = app.ops;
  return el("div", { class: "facts-proof" }, table(["#", "#at", "who", "what it shows"], anomaly.facts.map((fact, i) => {
    const row = fact.op ?? null;
    const show = () => showFact(fact);
    const who = row !== null
      ? [el("span", { class: "mono", title: ops.label[row] }, shortened(ops.label[row], 44)), el("span", { class: "soft" }, ` op ${ops.index[row]}, process ${ops.process[row]}${opNode(row) ? `, ${opNode(row)}` : ""}`)]
      : [el("b", {}, fact.node ?? ""), el("span", { class: "soft" }, fact.line == null ? "" : ` log line ${fact.line}`)];
    return el("tr", { class: row !== null || fact.at !== null ? "link" : null, tabindex: "0", "data-fact": i, onclick: show,
      onkeydown: (event) => { if (event.key === "Enter") show(); } },
      right(el("span", { class: isWrongFact(anomaly, i) ? "num-dot wrong" : "num-dot" }, i + 1)), right(seconds(fact.at)), el("td", {}, who),
      el("td", {}, fact.says, fact.text ? el("div", {}, el("code", { class: "log-line" }, fact.text)) : null));
  })));
}

/** The operations that are wrong by themselves, and the same to be pasted into a test. */
function aloneTable(anomaly) {
  if (!anomaly.alone.length) return null;
  const core = new Set(anomaly.core);
  const button = el("button", { class: "no-print", "data-action": "copy-history", onclick: () => copy(anomaly.pasted, button) }, "copy as a history");
  return el("div", { class: "alone" },
    el("header", {}, el("h3", {}, anomaly.alone.length === 1 ? "This operation alone is invalid" : `These ${anomaly.alone.length} operations alone are invalid`), button,
      anomaly.recheck ? el("span", { class: "soft" }, "check it with ", el("code", {}, anomaly.recheck)) : null),
    table(["operation", "", "#op", "#process", "node", "#invoked", "#completed"], anomaly.alone.map((row) => opRow(row, [
      mono(app.ops.label[row]), el("td", { class: "soft" }, core.has(row) ? "conflicts" : "wrote the value that was read"), right(app.ops.index[row]), right(app.ops.process[row]), opNode(row) ?? "",
      right(seconds(app.ops.call[row])), right(app.ops.took[row] < 0 ? "–" : seconds(app.ops.ret[row]))]))));
}

/** What was sent and answered in the operations of an anomaly, as far as the run has kept it. */
function exchangeTable(anomaly) {
  const named = [...anomaly.alone, ...anomaly.core, ...[anomaly.witness, anomaly.facts, anomaly.cycle?.txns ?? []].flat().map((one) => one.op)];
  const rows = [...new Set(named)].filter((row) => row != null && exchangeOf(row)).sort((one, other) => one - other);
  if (!rows.length) return null;
  return el("div", { class: "exchanges" }, el("h3", {}, "Requests and responses"),
    table(["operation", "#op", "node", "request", "response"], rows.map((row) => opRow(row, [
      mono(app.ops.label[row]), right(app.ops.index[row]), opNode(row) ?? "", ...exchangeOf(row).map((text) => el("td", {}, el("pre", {}, text)))]))));
}

const exchangeOf = (row) => app.data.exchanges[app.ops.index[row]];
