// Everything that is text: verdict tree, tables.

function chip(verdict, big) {
  const name = verdict ?? "none";
  const word = verdict === null ? "NO VERDICT" : name.toUpperCase();
  return el("span", { class: `chip v-${name}${big ? " big" : ""}` }, `${VERDICT_SIGN[name]} ${word}`);
}

function card(id, title, ...children) {
  return el("section", { class: "card", id, "aria-label": title },
    el("header", {}, el("h2", {}, title)), children);
}

/** Checkers, worst first, each with its findings below. Beside what is not, what is fine is one line. */
function verdictPanel(data) {
  if (!data.checkers.length) return null;
  const isFine = (checker) => checker.verdict === "valid";
  const fine = data.checkers.filter(isFine);
  const others = data.checkers.filter((checker) => !isFine(checker));
  const isFolded = others.length > 0 && fine.length > 1;
  return card("verdicts", "Verdict by checker", checkerRows(others, data.verdict), !isFolded ? checkerRows(fine) : el("details", { id: "fine" },
    el("summary", {}, chip("valid"), el("span", {}, `${fine.map((checker) => checker.name).join(", ")}`)), checkerRows(fine)));
}

/** Open is what made the verdict: what an invalid run did not get to decide is no news. */
function checkerRows(checkers, open = null) {
  return checkers.map((checker) => {
    const line = [chip(checker.verdict), el("b", {}, checker.name), el("span", { class: "said" }, checker.summary)];
    const more = [
      checker.hint ? el("div", { class: "hint" }, el("b", {}, checker.lack), " ", checker.hint) : null,
      checker.findings.map((finding, i) => [findingRow(checker, finding, i), foldedEvidence(finding)]),
      checker.findings_cut ? el("div", { class: "soft" }, `… and ${checker.findings_cut} more findings in results.json`) : null,
    ].flat().filter((part) => part !== null);
    const props = { class: "checker", id: `checker-${checker.name}`, "data-verdict": checker.verdict };
    if (!more.length) return el("div", props, el("div", { class: "summary" }, line));
    return el("details", { ...props, open: checker.verdict === open },
      el("summary", { class: "summary" }, line, checker.findings.length ? el("span", { class: "soft count" },
        checker.verdict === "valid" ? "details" : `${checker.findings.length + checker.findings_cut} found`) : null),
      el("div", { class: "body" }, more));
  });
}

function findingRow(checker, finding, place) {
  // An explained finding has its own section: here only the headline.
  const headline = finding.anomaly === null ? finding.message : finding.message.split("\n")[0];
  const text = finding.key === null || headline.includes(finding.key) ? headline : `key ${finding.key}: ${headline}`;
  const props = { class: "finding", "data-checker": checker.name, "data-finding": place };
  const show = finding.anomaly !== null ? () => focusAnomaly(finding.anomaly)
    : finding.start !== null ? () => focusFinding(finding) : null;
  if (!show && !finding.log_line) return el("div", props, text);
  return el("button", { ...props, title: "show on the timeline",
    onclick: () => { show?.(); toLineOrTimeline(finding.log_line); } },
    el("span", {}, text), finding.start === null ? null : el("span", { class: "soft when" }, seconds(finding.start)));
}

function opRow(row, cells) {
  return el("tr", { class: "link", tabindex: "0",
    onclick: () => { goTo(row); toTimeline(); },
    onkeydown: (event) => { if (event.key === "Enter") { goTo(row); toTimeline(); } } },
    cells.map((cell) => (cell instanceof Node && cell.tagName === "TD" ? cell : el("td", {}, cell))));
}

function table(names, rows) {
  return el("div", { class: "scroll" }, el("table", {},
    el("thead", {}, el("tr", {}, names.map((name) =>
      el("th", { class: name.startsWith("#") ? "num" : null }, name.replace("#", ""))))),
    el("tbody", {}, rows)));
}

const right = (text) => el("td", { class: "num" }, text);
const mono = (text) => el("td", { class: "mono" }, text);

function opTable(rows, mark) {
  const ops = app.ops;
  return table(["", "#op", "#process", "node", "operation", "outcome", "#invoked", "#completed", "#took", "error"],
    rows.map((row) => opRow(row, [
      mark(row), right(ops.index[row]), right(ops.process[row]), opNode(row) ?? "", mono(ops.label[row]),
      el("td", { class: "o-" + OUTCOMES[ops.outcome[row]] }, OUTCOMES[ops.outcome[row]]),
      right(seconds(ops.call[row])), right(ops.took[row] < 0 ? "–" : seconds(ops.ret[row])),
      right(duration(ops.took[row])), ops.error[row] ?? ""])));
}

function faultPanel(data) {
  if (!data.faults.length) return null;
  const bit = { true: "✓ yes", false: "✗ no", null: "– not checked" };
  return card("faults", "Faults", table(
    ["#fault", "kind", "nodes", "plan and observed effect", "#started", "took effect", "#ended", "#duration", "#recovery time"],
    data.faults.map((fault) => {
      const start = fault.applied ?? fault.planned ?? 0;
      const end = fault.undone ?? data.end;
      const show = () => { setView(start - (end - start) * .2, end + (end - start) * .2); toTimeline(); };
      return el("tr", { class: "link", tabindex: "0", onclick: show,
        onkeydown: (event) => { if (event.key === "Enter") show(); } },
        right(fault.id), el("td", {}, el("b", {}, fault.kind)), el("td", {}, fault.targets.join(", ")),
        el("td", { class: "mono plan" }, fault.plan,
          fault.evidence ? el("div", { class: "soft" }, fault.evidence) : null,
          fault.error ? el("div", { class: "o-fail" }, fault.error) : null),
        right(fault.applied === null ? "never" : seconds(fault.applied)), el("td", { class: "mark" }, bit[fault.bit]),
        right(fault.undone === null ? "never" : seconds(fault.undone)),
        right(fault.applied === null || fault.undone === null ? "–" : duration(fault.undone - fault.applied)),
        right(fault.recovered === null ? "–" : duration(fault.recovered - fault.undone)));
    })));
}

function latencyPanel(data) {
  if (!data.latencies.length) return null;
  return card("latencies", "Operations and latency", table(
    ["operation", "#ok", "#fail", "#info", "#p50", "#p95", "#p99", "#max"],
    data.latencies.map((row) => el("tr", {}, el("td", {}, el("b", {}, row.f)), right(row.ok), right(row.fail), right(row.info),
      right(duration(row.p50)), right(duration(row.p95)), right(duration(row.p99)), right(duration(row.max))))));
}
