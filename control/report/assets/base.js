"use strict";
// What every part of the page shares: building nodes, formatting, the unpacked data, the state of
// the view. Values of a run reach the page through text nodes and canvas text only.

const OUTCOMES = ["ok", "fail", "info", "open"];
const VERDICT_SIGN = { valid: "✓", invalid: "✗", unknown: "?", error: "!", running: "…", none: "–" };
const SPAN_LEAST_US = 50;
const BARS_MAX = 20000;

/** Make an element; strings among the children become text nodes, null is left out. */
function el(tag, props, ...children) {
  const node = document.createElement(tag);
  for (const [name, value] of Object.entries(props || {})) {
    if (name.startsWith("on")) node.addEventListener(name.slice(2), value);
    else if (value !== null && value !== undefined && value !== false)
      node.setAttribute(name, value === true ? "" : String(value));
  }
  for (const child of children.flat(Infinity))
    if (child !== null && child !== undefined)
      node.append(child instanceof Node ? child : document.createTextNode(String(child)));
  return node;
}

function seconds(us, digits = 3) {
  return us === null || us === undefined ? "–" : (us / 1e6).toFixed(digits) + " s";
}

function duration(us) {
  if (us === null || us === undefined || us < 0) return "–";
  if (us < 1000) return us + " µs";
  if (us < 1e6) return (us / 1000).toFixed(us < 1e4 ? 2 : 1) + " ms";
  return (us / 1e6).toFixed(2) + " s";
}

function percent(share) {
  return share === null || share === undefined ? "–" : (share * 100).toFixed(share < 1 ? 1 : 0) + " %";
}

/** The wall clock at a moment of the run, UTC; nothing if nobody knows when it began. */
function wallClock(us) {
  const zero = app.data.zero_ms;
  return zero === null ? "" : new Date(zero + us / 1000).toISOString().slice(11, 23) + " UTC";
}

/** Everything that changes while somebody looks. */
const app = {
  data: null,
  ops: null, // the columns, with absolute times in `call` and `ret`
  rowOfIndex: new Map(), // history index -> row
  view: { from: 0, to: 1 },
  group: "thread",
  query: "",
  match: null, // Uint8Array: which rows match the filter; null: all
  matching: 0, // how many do
  pinned: -1, // row of the op that was clicked
  hover: -1, // row of the op under the pointer
  cursor: null, // the moment that was clicked
  pointer: null, // the moment under the pointer
  selection: null, // the span that is being dragged
  anomaly: -1,
};

function adopt(data) {
  const ops = data.ops;
  const n = ops.index.length;
  ops.call = new Float64Array(n);
  ops.ret = new Float64Array(n);
  let now = 0;
  for (let i = 0; i < n; i++) {
    now += ops.call_delta[i];
    ops.call[i] = now;
    ops.ret[i] = ops.took[i] < 0 ? Infinity : now + ops.took[i];
    app.rowOfIndex.set(ops.index[i], i);
    if (ops.ret_index[i] >= 0) app.rowOfIndex.set(ops.ret_index[i], i);
  }
  app.data = data;
  app.ops = ops;
  app.matching = n;
  app.view = { from: axisStart(), to: fullSpan() };
}

function fullSpan() {
  return Math.max(1000, app.data.end + (app.data.end - app.data.start) * 0.005);
}

/** The whole run is shown from here. The set-up lies before it, and is reached by panning. */
function axisStart() {
  return Math.max(0, Math.min(app.data.start, fullSpan() - 1000));
}

function showWholeRun() {
  setView(axisStart(), fullSpan());
}

function isWholeRun(share = 0.999) {
  return app.view.to - app.view.from >= (fullSpan() - axisStart()) * share;
}

/** About how many of the run's operations are in view, including any that the page leaves out. */
function operationsInView() {
  const { from, to } = app.view;
  const { bucket, invoked } = app.data.seconds;
  const share = (i) => Math.max(0, Math.min(to, (i + 1) * bucket) - Math.max(from, i * bucket)) / bucket;
  return (app.view.operations ??= invoked.reduce((sum, count, i) => sum + count * share(i), 0));
}

/** Whether the view has too many operations to tell apart, so that it shows their totals. */
function isZoomedOut() {
  return app.match === null && app.view.to - app.view.from > 5 * app.data.seconds.bucket && operationsInView() > BARS_MAX;
}

function opKey(row) {
  const key = app.ops.key[row];
  return key < 0 ? null : app.ops.keys[key];
}

function opNode(row) {
  const node = app.ops.node[row];
  return node < 0 ? null : app.ops.nodes[node];
}

/** The moment that logs and readout tell of: under the pointer, else clicked, else in the middle. */
function focusTime() {
  return app.pointer ?? app.cursor ?? (app.view.from + app.view.to) / 2;
}

/** The first place in rising `list` whose value is not below `value`. */
function lowerBound(list, value, of = (item) => item) {
  let low = 0, high = list.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (of(list[middle]) >= value) high = middle; else low = middle + 1;
  }
  return low;
}

// One redraw per frame, however many things changed. The pointer moves more often than anything
// else, and what follows it is a line of text and a few rows: the pictures stay as they are.
const painters = { view: [], hover: [], pointer: [] };
const frames = { paint: [], interval: [] }; // milliseconds of the last ones, by a real clock
const FRAMES_KEPT = 1000;
const due = new Set();
let lastFrame = -Infinity;

/** Call `paint` whenever one of `causes` changed; "view" stands for all of them. */
function onDraw(paint, ...causes) {
  for (const cause of new Set(["view", ...causes])) painters[cause].push(paint);
}

function redraw(cause = "view") {
  if (!due.size) requestAnimationFrame(draw);
  due.add(cause);
}

function draw(at) {
  const causes = due.has("view") ? ["view"] : [...due];
  due.clear();
  const start = performance.now();
  for (const paint of new Set(causes.flatMap((cause) => painters[cause]))) paint();
  if (!causes.includes("view")) return;
  keepFrame(frames.paint, performance.now() - start);
  if (at - lastFrame < 250) keepFrame(frames.interval, at - lastFrame);
  lastFrame = at;
}

function keepFrame(list, ms) {
  list.push(ms);
  if (list.length > FRAMES_KEPT) list.shift();
}

/** Show a span of time, but nothing before `first`. */
function setView(from, to, first = 0) {
  const full = fullSpan();
  const span = Math.min(full - first, Math.max(SPAN_LEAST_US, to - from));
  const middle = (from + to) / 2;
  from = Math.max(first, Math.min(full - span, middle - span / 2));
  app.view = { from, to: from + span };
  redraw();
}

function zoom(factor, around) {
  const { from, to } = app.view;
  const at = around === undefined || around < from || around > to ? (from + to) / 2 : around;
  const first = Math.min(from, axisStart());
  const span = Math.min(fullSpan() - first, Math.max(SPAN_LEAST_US, (to - from) * factor));
  const share = (at - from) / (to - from);
  setView(at - share * span, at + (1 - share) * span, first);
}

function pin(row) {
  app.pinned = row;
  app.hover = -1;
  if (row >= 0) app.cursor = app.ops.call[row];
  redraw();
}

/** Put the cursor at a moment, and bring that into view. */
function setCursor(at) {
  const { from, to } = app.view;
  app.cursor = at;
  if (at < from || at > to) setView(at - (to - from) / 2, at + (to - from) / 2);
  redraw();
}

/** Show an operation: pin it and bring it into view. */
function goTo(row) {
  const { from, to } = app.view;
  const call = app.ops.call[row];
  const took = Math.max(2000, app.ops.took[row]);
  if (call < from || call > to || took > to - from || took < (to - from) / 400)
    setView(call - took * 12, call + took * 13, axisStart());
  pin(row);
  reveal(row);
}

async function copy(text, button) {
  const before = button.textContent;
  try {
    await navigator.clipboard.writeText(text);
  } catch {
    const area = el("textarea", { "aria-hidden": "true" });
    area.value = text;
    document.body.append(area);
    area.select();
    document.execCommand("copy");
    area.remove();
  }
  button.textContent = "copied";
  setTimeout(() => { button.textContent = before; }, 1500);
}
