// The stepper of a linearizability anomaly: go through a longest prefix, see the state, what is
// open and what could come next; and change to another prefix that is as long.

/** Make a way the one that card and timeline show, up to so many steps; by default all of them. */
function chooseWay(anomaly, number, count = anomaly.ways[number].steps.length) {
  const way = anomaly.ways[number];
  const isEnd = count === way.steps.length;
  anomaly.way = number;
  anomaly.place = count;
  anomaly.steps = way.steps.slice(0, count);
  anomaly.steps_cut = way.steps_cut;
  anomaly.state = count ? way.steps[count - 1].state : way.begins;
  const at = count ? way.steps[count - 1].at : anomaly.start;
  anomaly.rejected = isEnd ? way.rejected
    : (way.next[count] ?? []).filter((one) => one.reason != null).map((one) => ({ op: one.op, at: Math.max(at, app.ops.call[one.op]), reason: one.reason }));
}

function wayView(anomaly, place) {
  const box = el("div", { class: "way", tabindex: "0", role: "group", id: `way-${place}`, "data-way": place, "aria-label": "step through the prefix",
    onkeydown: (event) => {
      const move = { ArrowRight: 1, ArrowDown: 1, ArrowLeft: -1, ArrowUp: -1 }[event.key];
      const end = anomaly.ways[anomaly.way].steps.length;
      const to = event.key === "Home" ? 0 : event.key === "End" ? end : move ? anomaly.place + move : null;
      if (to === null || event.ctrlKey || event.metaKey || event.altKey) return;
      event.preventDefault();
      step(to);
    } });
  const step = (to, number = anomaly.way) => {
    const end = anomaly.ways[number].steps.length;
    chooseWay(anomaly, number, Math.max(0, Math.min(end, to)));
    app.anomaly = place;
    markAnomaly(anomaly);
    const at = anomaly.place ? anomaly.ways[number].steps[anomaly.place - 1].at : anomaly.start;
    // As little as is needed to see the step: what comes after it stays in view.
    const span = app.view.to - app.view.from;
    if (at < app.view.from) setView(at - span * 0.1, at + span * 0.9);
    else if (at > app.view.to) setView(at - span * 0.9, at + span * 0.1);
    setCursor(at);
    paint();
    redraw();
  };
  const paint = () => {
    const held = box.contains(document.activeElement) ? document.activeElement.dataset.action ?? "" : null;
    box.replaceChildren(el("div", { class: "why" }, placeView(anomaly, step), stepTable(anomaly, step)));
    const list = box.querySelector(".scroll"), row = box.querySelector('[aria-current="step"]');
    if (list && row) list.scrollTop = row.offsetTop - list.clientHeight / 2; // the page itself stays where it is
    if (held !== null) ((held && box.querySelector(`[data-action="${held}"]:not([disabled])`)) || box).focus({ preventScroll: true });
  };
  box.replaceChildren(el("div", { class: "why" }, placeView(anomaly, step), stepTable(anomaly, step)));
  return box;
}

function originLine(anomaly) {
  const origin = anomaly.origin;
  if (!origin) return null;
  return el("p", { class: "origin" }, "The state starts as ", el("b", { class: "mono" }, origin.state),
    origin.op !== null ? [", set by ", opLink(origin.op)] : origin.is_initial ? " (the initial state)" : ", set by a much earlier operation");
}

/** What is known at the place of the stepper: the state, what can come next and what cannot. */
function placeView(anomaly, step) {
  const way = anomaly.ways[anomaly.way];
  const { place } = anomaly;
  const end = way.steps.length;
  const isEnd = place === end;
  const move = (name, label, to, hint) => el("button", { "data-action": name, title: hint, "aria-label": hint, disabled: to < 0 || to > end || to === place, onclick: () => step(to) }, label);
  const candidates = way.next[place] ?? [];
  const owed = new Set(way.rejected.map((entry) => entry.op));
  const others = candidates.filter((one) => !(isEnd && owed.has(one.op)));
  const can = others.filter((one) => one.leaves != null);
  const cannot = others.filter((one) => one.reason != null);
  const following = way.steps[place]?.op;
  const unknown = (row) => (app.ops.outcome[row] >= 2 ? el("span", { class: "o-info" }, " outcome unknown") : null);
  return el("div", { class: "place", "data-place": way.steps_cut + place },
    originLine(anomaly),
    el("div", { class: "row stepper no-print" },
      move("first", "⇤", 0, "go to the start"), move("back", "◀", place - 1, "one step back"),
      move("forward", "▶", place + 1, "one step forward"), move("last", "⇥", end, "go to the last valid step"),
      el("span", { "aria-live": "polite" }, `after step ${way.steps_cut + place} of ${way.steps_cut + end}`)),
    anomaly.state === null ? null : el("p", { class: "state" }, "state ", el("b", { class: "mono", "data-state": "" }, anomaly.state)),
    isEnd ? el("h3", {}, "The next operation is impossible") : null,
    isEnd ? way.rejected.map((entry) => el("div", { class: "rejected", "data-rejected": app.ops.index[entry.op] },
      el("div", {}, "✗ ", opLink(entry.op), el("span", { class: "soft" }, `, process ${app.ops.process[entry.op]}, ${seconds(app.ops.call[entry.op])}`)),
      el("div", {}, entry.reason))) : null,
    can.length ? [el("h3", {}, isEnd ? "Possible next, but the contradiction remains" : "Possible next operations"), can.map((one) =>
      el("div", { class: one.op === following ? "possible chosen" : "possible", "data-possible": app.ops.index[one.op] },
        opLink(one.op), unknown(one.op), " would make the state ", el("b", { class: "mono" }, one.leaves),
        one.op === following ? el("span", { class: "soft" }, " ← comes next here") : null))] : null,
    cannot.length ? [el("h3", {}, "In progress, but impossible in this state"), cannot.map((one) =>
      el("div", { class: "refused", "data-refused": app.ops.index[one.op] }, "✗ ", opLink(one.op), unknown(one.op), el("span", {}, ` ${one.reason}`)))] : null);
}

function stepTable(anomaly, step) {
  const ops = app.ops;
  const way = anomaly.ways[anomaly.way];
  const ways = anomaly.ways.length < 2 && !anomaly.ways_cut ? null : el("div", { class: "row no-print", role: "group", "aria-label": "prefixes of the same length" },
    el("span", { class: "soft" }, "equally long prefixes:"),
    anomaly.ways.map((one, i) => el("button", { "aria-pressed": String(i === anomaly.way), "data-action": "way", "data-number": i, onclick: () => step(one.steps.length, i) },
      `${i + 1}${one.state === null ? "" : `: state ${one.state.length > 14 ? one.state.slice(0, 13) + "…" : one.state}`}`)),
    anomaly.ways_cut ? el("span", { class: "soft" }, anomaly.ways_cut) : null);
  const row = (place, cells, extra) => el("tr", { class: "link" + extra, "aria-current": place === anomaly.place ? "step" : null, "data-step": way.steps_cut + place, onclick: () => step(place) }, cells);
  const placed = way.steps_cut + way.steps.length;
  return el("div", { class: "steps" },
    el("h3", {}, way.steps.length ? `Longest linearizable prefix: ${placed} operation${placed === 1 ? "" : "s"}` : "No operation can come first"),
    ways,
    way.steps.length ? table(["#step", "operation", "state after", "#op", "#process", "#at"], [
      row(0, [right("–"), el("td", { class: "soft" }, way.steps_cut ? `${way.steps_cut} earlier steps` : "initial state"), mono(way.begins ?? ""), right(""), right(""), right("")], anomaly.place < 0 ? " later" : ""),
      way.steps.map((one, i) => row(i + 1, [
        right(el("span", { class: "num-dot" }, way.steps_cut + i + 1)), mono(ops.label[one.op]), mono(one.state ?? ""),
        right(ops.index[one.op]), right(ops.process[one.op]), right(seconds(one.at))], i >= anomaly.place ? " later" : "")),
    ]) : null);
}
