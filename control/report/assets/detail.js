// What is under the cursor, in words: the moment, and the operation.

function readout(box) {
  let painted = "";
  onDraw(() => {
    const at = focusTime();
    const { data } = app;
    const second = secondAt(at);
    const faults = data.faults.filter((fault) => fault.applied !== null && fault.applied <= at && (fault.undone ?? Infinity) >= at);
    const phase = data.phases.findLast((one) => one.start <= at);
    const clash = data.clashes.find((one) => one.start <= at && at <= one.end);
    const facts = [
      ["at", [seconds(at, 4), wallClock(at)].filter(Boolean).join(" · ")],
      ["phase", phase?.name],
      ["faults", faults.map((fault) => `${fault.kind} ${faultWords(fault)}`.trim()).join("; ") || "none"],
      ["ok", percent(data.seconds.share[second])],
      ["p50 / p95 / p99", QUANTILES.map(([name]) => duration(data.seconds[name][second])).join(" / ")],
      ["roles", data.tracks.map((track) => trackText(track, at)).filter(Boolean).join(", ") || null],
      ["two leaders", clash && clash.nodes.map((node, i) => withTerm(node, clash.terms[i], "term ")).join(" and ")],
      ...resourceFacts(at),
    ];
    const state = facts.join("|");
    if (state === painted) return;
    painted = state;
    box.replaceChildren(factList(facts));
  }, "pointer");
  return box;
}

function factList(facts) {
  return el("dl", {}, facts.filter(([, value]) => value !== null && value !== undefined && value !== "")
    .map(([name, value]) => el("div", {}, el("dt", {}, name), el("dd", {}, value))));
}

function keyHelp() {
  return el("p", { class: "soft no-print", id: "keys" }, "Scroll to zoom and drag to pan. To select a period, drag on the time axis or hold ⇧. Keys: ",
    KEYS.map(([keys, what], i) => [i ? " · " : "", keys.split(" ").map((key) => el("kbd", {}, key)), ` ${what}`]));
}

function detailPanel(box) {
  let painted = null;
  onDraw(() => {
    // As long as nobody points at anything, what cannot be linearized is what one wants to know of.
    const row = app.hover >= 0 ? app.hover : app.pinned >= 0 ? app.pinned : app.data.anomalies[app.anomaly]?.rejected[0]?.op ?? -1;
    const state = row + "/" + app.pinned + "/" + app.anomaly;
    if (state === painted) return;
    painted = state;
    if (row < 0) {
      box.replaceChildren(el("p", { class: "soft no-print" }, "Hover over an operation to see its details, or click to select it."));
      return;
    }
    const ops = app.ops;
    const during = app.data.faults.filter((fault) => (fault.applied ?? fault.planned ?? Infinity) <= ops.ret[row] && (fault.undone ?? Infinity) >= ops.call[row]);
    const anomaly = app.data.anomalies[app.anomaly];
    const reasons = anomaly ? anomaly.rejected.filter((entry) => entry.op === row).map((entry) => entry.reason) : [];
    box.replaceChildren(
      el("div", { class: "row" }, el("b", { class: "mono" }, ops.label[row]),
        el("span", { class: "o-" + OUTCOMES[ops.outcome[row]] }, ops.outcome[row] === 3 ? "never completed" : OUTCOMES[ops.outcome[row]]),
        app.pinned === row ? el("span", { class: "soft" }, "selected") : null,
        opKey(row) === null ? null : el("button", { class: "side no-print", onclick: () => setQuery(keyQuery(opKey(row))) }, "filter by this key")),
      factList([
        ["op", ops.index[row] + (ops.ret_index[row] < 0 ? "" : `–${ops.ret_index[row]}`)], ["process", ops.process[row]], ["node", opNode(row)],
        ["key", opKey(row)], ["invoked with", ops.value[row]], ["returned", ops.result[row]], ["error", ops.error[row]],
        ["invoked", seconds(ops.call[row], 6)], ["completed", ops.took[row] < 0 ? "never" : seconds(ops.ret[row], 6)], ["took", duration(ops.took[row])],
        ["request", exchangeOf(row)?.[0]], ["response", exchangeOf(row)?.[1]],
        ["during", during.map((fault) => `${fault.kind} ${fault.targets.join(",")}`).join("; ") || null], ["rejected", reasons.join("; ") || null]]));
  }, "hover");
  return box;
}
