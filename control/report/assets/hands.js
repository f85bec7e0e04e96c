// Hands on the time axis: wheel, drag, brush and keys; and the line that follows the pointer.

function wheelZooms(canvas) {
  canvas.addEventListener("wheel", (event) => {
    if (event.offsetX < GUTTER) return; // over the names the page scrolls
    const { from, to } = app.view;
    const across = event.shiftKey ? event.deltaY : event.deltaX;
    if (Math.abs(across) > Math.abs(event.shiftKey ? 0 : event.deltaY)) {
      const shift = (across / 600) * (to - from);
      setView(from + shift, to + shift);
    } else if (event.deltaY > 0 && isWholeRun()) return; // nothing more to see: let the page scroll
    else zoom(Math.exp(Math.max(-0.5, Math.min(0.5, event.deltaY / 300))), timeAt(event.offsetX, canvas.clientWidth));
    event.preventDefault();
  }, { passive: false });
}

/**
 * Drag to pan, or to select a span (`selects`, or with shift) and zoom to it; `clicked` gets the
 * place of a click.
 */
function dragMoves(canvas, { selects = false, scroller = null, clicked }) {
  let drag = null;
  canvas.addEventListener("pointerdown", (event) => {
    if (event.button) return;
    const at = timeAt(event.offsetX, canvas.clientWidth);
    drag = { x: event.clientX, y: event.clientY, at, view: { ...app.view }, top: scroller ? scroller.scrollTop : 0,
      isMoved: false, isSelection: selects !== event.shiftKey };
    canvas.setPointerCapture(event.pointerId);
  });
  canvas.addEventListener("pointermove", (event) => {
    if (!drag) return;
    const dx = event.clientX - drag.x, dy = event.clientY - drag.y;
    if (Math.abs(dx) + Math.abs(dy) > 3) drag.isMoved = true;
    if (!drag.isMoved) return;
    if (drag.isSelection) {
      const at = timeAt(event.offsetX, canvas.clientWidth);
      app.selection = { from: Math.min(at, drag.at), to: Math.max(at, drag.at) };
      redraw();
      return;
    }
    const shift = (dx / (canvas.clientWidth - GUTTER)) * (drag.view.to - drag.view.from);
    setView(drag.view.from - shift, drag.view.to - shift);
    if (scroller) scroller.scrollTop = drag.top - dy;
  });
  const end = (event) => {
    const was = drag;
    const selection = app.selection;
    drag = null;
    app.selection = null;
    if (!was || event.type === "pointercancel") return redraw();
    if (selection) setView(selection.from, selection.to);
    else if (!was.isMoved && event.offsetX >= GUTTER) clicked(event);
  };
  canvas.addEventListener("pointerup", end);
  canvas.addEventListener("pointercancel", end);
}

function hovers(area) {
  area.canvas.addEventListener("pointermove", (event) => {
    if (event.buttons) return;
    const row = opAt(event.offsetX, event.offsetY, area.canvas.clientWidth, area.box.scrollTop);
    if (row !== app.hover) { app.hover = row; redraw("hover"); }
    area.canvas.style.cursor = row >= 0 ? "pointer" : "";
  });
  area.canvas.addEventListener("pointerleave", () => { if (app.hover >= 0) { app.hover = -1; redraw("hover"); } });
}

function brushes(canvas) {
  let from = null;
  const time = (event) => axisStart() + ((event.offsetX - GUTTER) / (canvas.clientWidth - GUTTER)) * (fullSpan() - axisStart());
  canvas.addEventListener("pointerdown", (event) => {
    const at = time(event);
    const isInside = at > app.view.from && at < app.view.to && !isWholeRun(0.98);
    from = { at, x: event.clientX, view: isInside ? { ...app.view } : null };
    canvas.setPointerCapture(event.pointerId);
  });
  canvas.addEventListener("pointermove", (event) => {
    if (!from || Math.abs(event.clientX - from.x) <= 4) return;
    const at = time(event);
    // Inside the brush it is moved, outside a new one is drawn.
    if (from.view) setView(from.view.from + at - from.at, from.view.to + at - from.at);
    else setView(Math.min(from.at, at), Math.max(from.at, at));
  });
  canvas.addEventListener("pointerup", (event) => {
    if (from && Math.abs(event.clientX - from.x) <= 4) {
      const half = (app.view.to - app.view.from) / 2;
      setView(from.at - half, from.at + half);
    }
    from = null;
  });
  canvas.addEventListener("pointercancel", () => { from = null; });
  canvas.addEventListener("dblclick", showWholeRun);
}

/** A line over all strips at the pointer, with the time beside it. */
function followsPointer(box) {
  const flag = el("span", {});
  const line = el("div", { class: "hairline no-print", id: "hairline", "aria-hidden": "true" }, flag);
  line.hidden = true;
  box.append(line);
  box.addEventListener("pointermove", (event) => {
    const bounds = box.getBoundingClientRect();
    const x = event.clientX - bounds.left - box.clientLeft;
    app.pointer = x >= GUTTER && x <= box.clientWidth ? timeAt(x, box.clientWidth) : null;
    redraw("pointer");
  });
  box.addEventListener("pointerleave", () => { app.pointer = null; redraw("pointer"); });
  onDraw(() => {
    line.hidden = app.pointer === null;
    if (line.hidden) return;
    const x = scale(box.clientWidth)(app.pointer);
    line.style.left = x + "px";
    line.classList.toggle("left", x > box.clientWidth - 110);
    flag.textContent = seconds(app.pointer, 4);
  }, "pointer");
}

function timelineKey(event) {
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  const { from, to } = app.view;
  const step = (to - from) / 8;
  const box = document.getElementById("lanes");
  const nudge = (direction) => setCursor(Math.max(0, Math.min(app.data.end, (app.cursor ?? (from + to) / 2) + direction * (to - from) / 100)));
  const actions = {
    ArrowLeft: () => (event.shiftKey ? nudge(-1) : setView(from - step, to - step)),
    ArrowRight: () => (event.shiftKey ? nudge(1) : setView(from + step, to + step)),
    ArrowUp: () => { box.scrollTop -= LANE_HEIGHT * 2; }, ArrowDown: () => { box.scrollTop += LANE_HEIGHT * 2; },
    "+": () => zoom(0.6, app.cursor ?? undefined), "=": () => zoom(0.6, app.cursor ?? undefined), "-": () => zoom(1 / 0.6, app.cursor ?? undefined),
    0: showWholeRun, Home: showWholeRun,
    n: () => stepOp(1), p: () => stepOp(-1),
    g: () => { const groups = [...document.querySelectorAll("button.group")].map((button) => button.dataset.group); setGroup(groups[(groups.indexOf(app.group) + 1) % groups.length]); },
    a: () => app.data.anomalies.length && focusAnomaly((app.anomaly + 1) % app.data.anomalies.length),
    "/": () => document.getElementById("filter").focus(),
    Escape: () => { app.cursor = null; pin(-1); },
  };
  const action = actions[event.key];
  if (!action) return;
  event.preventDefault();
  action();
}

function stepOp(direction) {
  const n = app.ops.index.length;
  let row = app.pinned >= 0 ? app.pinned + direction : lowerBound(app.ops.call, app.view.from);
  while (row >= 0 && row < n && !isMatch(row)) row += direction;
  if (row < 0 || row >= n) return;
  const { from, to } = app.view;
  const call = app.ops.call[row];
  if (isZoomedOut()) return goTo(row);
  if (call < from || call > to) setView(call - (to - from) / 2, call + (to - from) / 2);
  pin(row);
  reveal(row);
}

const KEYS = [["+ -", "zoom"], ["← →", "pan"], ["⇧← ⇧→", "move the cursor"], ["n p", "next, previous operation"],
  ["g", "regroup the lanes"], ["a", "next anomaly"], ["0", "whole run"], ["/", "filter"], ["Esc", "clear the selection"]];

function timelinePanel() {
  const box = el("div", { class: "strips", tabindex: "0", id: "strips", role: "group", "aria-describedby": "keys",
    "aria-label": "timeline: plus and minus zoom, arrows pan, n and p step through operations; the tables below contain the same data" });
  const click = (event) => { app.cursor = timeAt(event.offsetX, event.target.clientWidth); redraw(); };
  const strips = [];
  const add = (...parts) => strips.push(new Strip(...parts));
  const overview = new Strip(box, "overview", 42, "operations per second over the whole run, and the part that is shown below", paintOverview);
  const head = new Strip(box, "head", headHeight, `time, ${app.data.faults.length} faults and phases`, paintHead);
  const area = lanesStrip(box);
  if (app.data.tracks.length) add(box, "raft", tracksHeight, tracksLabel(), paintTracks, "pointer");
  add(box, "latency", () => (isZoomedOut() ? 140 : 104), "latency of each operation, logarithmic, with p50, p95 and p99 for each second", paintLatency);
  add(box, "availability", 26, "share of operations that succeeded in each second", paintAvailability, "pointer");
  add(box, "rate", () => (isZoomedOut() ? 110 : 56), "operations completed per second by outcome", paintRate);
  for (const resource of sampledResources())
    add(box, resource.column, () => (isZoomedOut() ? 64 : 44), `${resource.name} of each node`, (...canvas) => paintResource(resource, ...canvas));
  brushes(overview.canvas);
  for (const strip of [head, area, ...strips]) wheelZooms(strip.canvas);
  dragMoves(head.canvas, { selects: true, clicked: click });
  dragMoves(area.canvas, { scroller: area.box, clicked: (event) => {
    const row = opAt(event.offsetX, event.offsetY, area.canvas.clientWidth, area.box.scrollTop);
    if (row < 0) click(event);
    pin(row);
  } });
  for (const strip of strips) dragMoves(strip.canvas, { clicked: (event) => {
    click(event);
    if (strip.box.id === "raft") showLogOf(trackAt(event.offsetY)?.node);
  } });
  hovers(area);
  followsPointer(box);
  box.addEventListener("keydown", timelineKey);
  return box;
}
