// Latency, availability, throughput, and the overview of the whole run.

/** Decades that hold every latency, at least two. */
function latencyReach() {
  if (latencyReach.known) return latencyReach.known;
  let low = Infinity, high = 0;
  for (const took of app.ops.took) if (took >= 0) { low = Math.min(low, took); high = Math.max(high, took); }
  for (const took of app.data.seconds.p99) high = Math.max(high, took); // a sample may lack the slowest
  low = Math.floor(Math.log10(Math.max(100, Math.min(low, 1e6))));
  high = Math.max(low + 2, Math.ceil(Math.log10(Math.max(high, 1))));
  return (latencyReach.known = { low, high });
}

function paintLatency(ctx, width, height) {
  const { low, high } = latencyReach();
  const y = (us) => height - 4 - ((Math.log10(Math.max(us, 10 ** low)) - low) / (high - low)) * (height - 9);
  paintGrid(ctx, width, height);
  paintBands(ctx, width, height);
  gutterText(ctx, "latency", 10, theme.ink, 60);
  for (let power = low + 1; power < high; power++) {
    ctx.fillStyle = theme.grid;
    ctx.fillRect(GUTTER, y(10 ** power), width, 1);
    if (y(10 ** power) > 14) gutterValue(ctx, powerText(power), y(10 ** power));
  }
  clipToPlot(ctx, width, height);
  if (!isZoomedOut()) paintDots(ctx, width, height, y);
  paintQuantiles(ctx, width, y);
  ctx.restore();
}

function powerText(power) {
  return ["1 µs", "10 µs", "100 µs", "1 ms", "10 ms", "100 ms", "1 s", "10 s", "100 s"][power] ?? "";
}

function paintDots(ctx, width, height, y) {
  const ops = app.ops;
  const { from, to } = app.view;
  const x = scale(width);
  const first = lowerBound(ops.call, from);
  const last = lowerBound(ops.call, to);
  const dot = last - first < 600 ? 4 : 2.2;
  const columns = Math.ceil(width / CELL);
  const taken = last - first > DOTS_MAX ? new Uint8Array(columns * Math.ceil(height / CELL)) : null;
  const dots = [[], [], []]; // x and y in turn, by outcome
  for (let i = first; i < last; i++) {
    const outcome = ops.outcome[i];
    if (outcome > 2 || !isMatch(i)) continue;
    const px = x(ops.call[i]), py = y(ops.took[i]);
    if (taken) {
      const cell = Math.floor(px / CELL) + columns * Math.floor(py / CELL);
      if (taken[cell] & (1 << outcome)) continue;
      taken[cell] |= 1 << outcome;
      if (outcome === 0) continue;
    }
    dots[outcome].push(px, py);
  }
  ctx.fillStyle = theme.ok;
  ctx.globalAlpha = 0.6;
  if (taken) paintCells(ctx, taken, columns);
  for (let k = 0; k < dots[0].length; k += 2) ctx.fillRect(dots[0][k] - dot / 2, dots[0][k + 1] - dot / 2, dot, dot);
  ctx.globalAlpha = 0.9; // rare outcomes come last, on top
  ctx.strokeStyle = theme.fail;
  for (let k = 0; k < dots[1].length; k += 2) ctx.strokeRect(dots[1][k] - 2, dots[1][k + 1] - 2, 4, 4);
  ctx.fillStyle = theme.info;
  ctx.beginPath();
  for (let k = 0; k < dots[2].length; k += 2) {
    const [px, py] = [dots[2][k], dots[2][k + 1]];
    ctx.moveTo(px, py - 3.5); ctx.lineTo(px + 3.5, py + 2.5); ctx.lineTo(px - 3.5, py + 2.5); ctx.closePath();
  }
  ctx.fill();
  ctx.globalAlpha = 1;
}

const DOTS_MAX = 3000;
const CELL = 2; // pixels: where more than so many dots lie, a cell is as good as a dot

/** Fill the cells that an ok operation has taken; neighbours in a line are one rectangle. */
function paintCells(ctx, taken, columns) {
  for (let i = 0; i < taken.length; i++) {
    if (!(taken[i] & 1)) continue;
    const first = i;
    while (taken[i + 1] & 1 && (i + 1) % columns) i++;
    ctx.fillRect((first % columns) * CELL, Math.floor(first / columns) * CELL, (i - first + 1) * CELL, CELL);
  }
}

const QUANTILES = [["p50", [], 1], ["p95", [6, 3], 0.75], ["p99", [2, 2], 0.5]]; // with dash and strength
const QUANTILE_COLORS = { p50: "ok", p95: "faint", p99: "info" }; // when there are no dots
const DASHED_MAX = 250; // seconds: dashes in a line of more corners cannot be seen, and cost much

function paintQuantiles(ctx, width, y) {
  const x = scale(width);
  const { bucket } = app.data.seconds;
  const labels = [];
  const isDashed = (app.view.to - app.view.from) / bucket <= DASHED_MAX;
  const color = (name) => theme[isZoomedOut() ? QUANTILE_COLORS[name] : "ink"];
  for (const [name, dash, strength] of [...QUANTILES].reverse()) {
    const line = app.data.seconds[name];
    ctx.strokeStyle = color(name);
    ctx.setLineDash(isDashed ? dash : []);
    ctx.globalAlpha = isDashed ? 1 : strength;
    ctx.lineWidth = 1.3;
    ctx.beginPath();
    let isDown = false, last = null, end = width;
    for (let i = Math.max(0, Math.floor(app.view.from / bucket)); i < line.length && i * bucket < app.view.to; i++) {
      if (line[i] === null) { isDown = false; continue; }
      const height = y(line[i]);
      isDown ? ctx.lineTo(x(i * bucket), height) : ctx.moveTo(x(i * bucket), height);
      ctx.lineTo(x((i + 1) * bucket), height);
      isDown = true;
      last = height;
      end = Math.min(width, x((i + 1) * bucket));
    }
    ctx.stroke();
    if (last !== null) labels.unshift([name, last, end]);
  }
  ctx.setLineDash([]);
  ctx.globalAlpha = 1;
  ctx.lineWidth = 1;
  ctx.textAlign = "right";
  let above = Infinity; // names go upwards, and never lie on one another
  ctx.font = FONT_SMALL;
  for (const [i, [name, height, end]] of labels.entries()) {
    above = Math.max(6 + 11 * (labels.length - 1 - i), Math.min(height - 6, above - 11));
    const size = ctx.measureText(name).width;
    ctx.fillStyle = theme.card;
    ctx.globalAlpha = 0.8;
    ctx.fillRect(end - 8 - size, above - 5, size + 4, 10);
    ctx.globalAlpha = 1;
    ctx.fillStyle = color(name);
    ctx.fillText(name, end - 6, above);
  }
  ctx.font = FONT;
}

function secondAt(at) {
  return Math.max(0, Math.min(app.data.seconds.share.length - 1, Math.floor(at / app.data.seconds.bucket)));
}

function paintAvailability(ctx, width, height) {
  const x = scale(width);
  const { bucket, share } = app.data.seconds;
  paintGrid(ctx, width, height);
  gutterText(ctx, "ok share", height / 2, theme.ink, 66);
  gutterValue(ctx, percent(share[secondAt(focusTime())]), height / 2);
  clipToPlot(ctx, width, height);
  for (let i = Math.max(0, Math.floor(app.view.from / bucket)); i < share.length && i * bucket < app.view.to; i++) {
    if (share[i] === null) continue;
    const [left, size] = barPlace(x, i, bucket);
    const tall = share[i] * (height - 4);
    ctx.fillStyle = theme.fail;
    ctx.globalAlpha = 0.28;
    ctx.fillRect(left, 2, size, height - 4 - tall);
    ctx.globalAlpha = 1;
    ctx.fillStyle = theme.ok;
    ctx.fillRect(left, height - 2 - tall, size, tall);
    if (share[i] === 0) { ctx.fillStyle = theme.mark; ctx.fillRect(left, height - 4, size, 2); }
  }
  ctx.restore();
  paintFrontLines(ctx, width, height);
}

/** Left edge and width of a bar; only wide ones have gaps between them. Thin ones fill whole pixels. */
function barPlace(x, i, bucket) {
  const left = x(i * bucket), size = x((i + 1) * bucket) - left;
  return size > 5 ? [left, size - 0.7] : [Math.round(left), Math.max(1, Math.round(left + size) - Math.round(left))];
}

function ratePeak() {
  const rate = app.data.rate;
  return rate.ok.reduce((most, ok, i) => Math.max(most, ok + rate.fail[i] + rate.info[i]), 1);
}

function bars(ctx, x, top, height, from, to) {
  const rate = app.data.rate;
  const peak = ratePeak();
  for (let i = Math.max(0, Math.floor(from / rate.bucket)); i < rate.ok.length && i * rate.bucket < to; i++) {
    const [left, size] = barPlace(x, i, rate.bucket);
    let y = top + height;
    for (const [count, fill] of [[rate.ok[i], theme.ok], [rate.fail[i], theme.fail], [rate.info[i], theme.info]]) {
      const tall = (count / peak) * height;
      y -= tall;
      ctx.fillStyle = fill;
      ctx.fillRect(left, y, size, tall);
    }
  }
}

function paintRate(ctx, width, height) {
  paintGrid(ctx, width, height);
  paintBands(ctx, width, height);
  gutterText(ctx, "ops/s", 10, theme.ink);
  gutterValue(ctx, String(Math.round(ratePeak() / (app.data.rate.bucket / 1e6))), 10);
  clipToPlot(ctx, width, height);
  bars(ctx, scale(width), 5, height - 6, app.view.from, app.view.to);
  ctx.restore();
  paintFrontLines(ctx, width, height);
}

function overviewScale(width) {
  const first = axisStart();
  return (time) => GUTTER + ((time - first) / (fullSpan() - first)) * (width - GUTTER);
}

function paintOverview(ctx, width, height) {
  const x = overviewScale(width);
  gutterText(ctx, "whole run", height / 2, theme.ink);
  clipToPlot(ctx, width, height);
  for (const fault of shadedFaults(0, fullSpan())) {
    const [start, end] = faultSpan(fault);
    ctx.globalAlpha = 0.18;
    ctx.fillStyle = faultColor(fault.kind);
    ctx.fillRect(x(start), 0, Math.max(1, x(end) - x(start)), height);
  }
  ctx.globalAlpha = 0.75;
  bars(ctx, x, 4, height - 4, axisStart(), fullSpan());
  ctx.globalAlpha = 1;
  ctx.fillStyle = theme.mark;
  for (const anomaly of app.data.anomalies) {
    const at = x(anomaly.moment);
    ctx.fillRect(at - 1, 0, 2, height);
    ctx.beginPath(); ctx.moveTo(at - 5, 0); ctx.lineTo(at + 5, 0); ctx.lineTo(at, 7); ctx.fill();
  }
  const left = x(app.view.from);
  const size = Math.max(3, x(app.view.to) - left);
  ctx.fillStyle = theme.brush;
  ctx.fillRect(left, 0, size, height);
  ctx.strokeStyle = theme.accent;
  ctx.strokeRect(left + 0.5, 0.5, size - 1, height - 1);
  ctx.restore();
}
