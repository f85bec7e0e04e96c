// The time axis that all pictures share. Every strip draws from `app.view` and the same gutter, so
// one vertical line is one moment on all of them.

const GUTTER = 118;
const FONT = "11px ui-monospace, 'DejaVu Sans Mono', Menlo, Consolas, monospace";
const FONT_SMALL = "10px ui-monospace, 'DejaVu Sans Mono', Menlo, Consolas, monospace";
const CHAR_WIDTH = 6.7;
const PRINT_WIDTH = 920; // so that letters can still be read on paper, whatever the window's width
let isPrinting = false;

const theme = {};
function readTheme() {
  const style = getComputedStyle(document.documentElement);
  for (const name of ["card", "ink", "soft", "faint", "line", "grid", "hover", "accent", "ok", "ok-read", "ok-ink", "ok-read-ink",
    "fail", "info", "mark", "step", "brush", "leader", "leader-ink", "follower", "follower-ink", "candidate",
    "fault-1", "fault-2", "fault-3", "fault-4", "fault-5", "node-1", "node-2", "node-3", "node-4", "node-5"])
    theme[name] = style.getPropertyValue("--" + name).trim();
  theme.hatch = hatch(theme.info);
  theme.candidateHatch = hatch(theme.candidate);
}

function hatch(color) {
  const tile = document.createElement("canvas");
  tile.width = tile.height = 6;
  const ctx = tile.getContext("2d");
  ctx.strokeStyle = color;
  ctx.lineWidth = 1.6;
  ctx.beginPath();
  for (const shift of [-6, 0, 6]) { ctx.moveTo(shift - 1, 7); ctx.lineTo(shift + 7, -1); }
  ctx.stroke();
  return ctx.createPattern(tile, "repeat");
}

function setTheme(name) {
  document.documentElement.dataset.theme = name;
  readTheme();
  redraw();
}

/** A picture above or below others on the axis; `height` may be a function of what there is. */
class Strip {
  constructor(parent, id, height, label, paint, ...causes) {
    this.canvas = el("canvas", { role: "img", "aria-label": label });
    this.box = el("div", { class: "strip", id }, this.canvas);
    parent.append(this.box);
    this.height = height;
    this.paint = paint;
    onDraw(() => this.draw(), ...causes);
  }

  draw() {
    const height = typeof this.height === "function" ? this.height() : this.height;
    const width = isPrinting ? PRINT_WIDTH : this.box.clientWidth;
    const ratio = isPrinting ? 2 : window.devicePixelRatio || 1;
    if (this.canvas.width !== Math.round(width * ratio) || this.canvas.height !== Math.round(height * ratio)) {
      this.canvas.width = Math.round(width * ratio);
      this.canvas.height = Math.round(height * ratio);
      this.canvas.style.height = height + "px";
    }
    const ctx = this.canvas.getContext("2d");
    ctx.setTransform(ratio, 0, 0, ratio, 0, 0);
    ctx.clearRect(0, 0, width, height);
    ctx.font = FONT;
    ctx.textBaseline = "middle";
    ctx.lineWidth = 1;
    this.paint(ctx, width, height);
  }
}

/** Where the words and signs of a picture stand, so that no other is put over them. */
class Room {
  boxes = [];
  labelled = new Set(); // rows of the operations that have their label

  add(left, middle, width, height) {
    this.boxes.push({ left, top: middle - height / 2, width, height });
  }

  /** Take a place if it is free; whether it was. */
  take(left, middle, width, height) {
    const top = middle - height / 2;
    if (this.boxes.some((box) => left < box.left + box.width && box.left < left + width && top < box.top + box.height && box.top < top + height)) return false;
    this.add(left, middle, width, height);
    return true;
  }
}

function scale(width) {
  const { from, to } = app.view;
  const factor = (width - GUTTER) / (to - from);
  return (time) => GUTTER + (time - from) * factor;
}

function timeAt(x, width) {
  const { from, to } = app.view;
  return from + ((x - GUTTER) / (width - GUTTER)) * (to - from);
}

function clipToPlot(ctx, width, height) {
  ctx.save();
  ctx.beginPath();
  ctx.rect(GUTTER, 0, width - GUTTER, height);
  ctx.clip();
}

function tickStep(span, count) {
  const raw = span / count;
  const power = 10 ** Math.floor(Math.log10(raw));
  return power * (raw / power <= 1 ? 1 : raw / power <= 2 ? 2 : raw / power <= 5 ? 5 : 10);
}

function verticalLine(ctx, at, height) {
  ctx.beginPath();
  ctx.moveTo(Math.round(at) + 0.5, 0);
  ctx.lineTo(Math.round(at) + 0.5, height);
  ctx.stroke();
}

function paintGrid(ctx, width, height) {
  const { from, to } = app.view;
  const x = scale(width);
  const step = tickStep(to - from, (width - GUTTER) / 110);
  ctx.strokeStyle = theme.grid;
  for (let at = Math.ceil(from / step) * step; at <= to; at += step) verticalLine(ctx, x(at), height);
}

/** What lies behind every picture: faults, phases, the anomaly, the cursor, a span being dragged. */
function paintBands(ctx, width, height) {
  const x = scale(width);
  clipToPlot(ctx, width, height);
  for (const fault of shadedFaults(app.view.from, app.view.to)) {
    const [start, end] = faultSpan(fault);
    ctx.globalAlpha = 0.12;
    ctx.fillStyle = faultColor(fault.kind);
    ctx.fillRect(x(start), 0, Math.max(1, x(end) - x(start)), height);
  }
  ctx.globalAlpha = 1;
  ctx.setLineDash([3, 3]);
  ctx.strokeStyle = theme.faint;
  for (const phase of app.data.phases) verticalLine(ctx, x(phase.start), height);
  ctx.setLineDash([]);
  const anomaly = app.data.anomalies[app.anomaly];
  if (anomaly) {
    ctx.fillStyle = theme.step;
    ctx.globalAlpha = 0.07;
    ctx.fillRect(x(anomaly.start), 0, Math.max(1, x(anomaly.end) - x(anomaly.start)), height);
    ctx.globalAlpha = 1;
  }
  paintHand(ctx, x, height);
  ctx.restore();
}

/** The span being dragged, and the cursor. */
function paintHand(ctx, x, height) {
  if (app.selection) {
    ctx.fillStyle = theme.brush;
    ctx.fillRect(x(app.selection.from), 0, x(app.selection.to) - x(app.selection.from), height);
  }
  if (app.cursor !== null) {
    ctx.strokeStyle = theme.accent;
    verticalLine(ctx, x(app.cursor), height);
  }
}

function gutterText(ctx, text, y, color, room = GUTTER - 16) {
  ctx.fillStyle = color || theme.soft;
  ctx.textAlign = "left";
  ctx.fillText(fit(ctx, text, room), 10, y);
}

function gutterValue(ctx, text, y) {
  ctx.fillStyle = theme.faint;
  ctx.textAlign = "right";
  ctx.fillText(text, GUTTER - 6, y);
}

function fit(ctx, text, width) {
  if (text.length * (CHAR_WIDTH + 0.3) <= width || ctx.measureText(text).width <= width) return text;
  const room = Math.floor(width / CHAR_WIDTH) - 1;
  return room > 0 ? text.slice(0, room) + "…" : "";
}
