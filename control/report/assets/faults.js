// Ruler, phases, and a lane for each kind of fault with the nodes it hits.

const FAULT_HEIGHT = 20;
const RULER_HEIGHT = 22;
const SHADED_MAX = 100;

function faultKinds() {
  return (faultKinds.known ??= [...new Set(app.data.faults.map((fault) => fault.kind))]);
}

function faultShade(kind) {
  return (faultKinds().indexOf(kind) % 5) + 1;
}

function faultColor(kind) {
  return theme["fault-" + faultShade(kind)];
}

function faultSpan(fault) {
  return [fault.applied ?? fault.planned ?? 0, fault.undone ?? app.data.end];
}

/** The faults to shade behind a picture of this period: none if they would hide the picture. */
function shadedFaults(from, to) {
  const faults = app.data.faults.filter((fault) => faultSpan(fault)[0] <= to && faultSpan(fault)[1] >= from);
  return faults.length > SHADED_MAX ? [] : faults;
}

/** Faults of a kind that overlap get rows of their own. */
function faultRows() {
  const rows = [];
  for (const kind of faultKinds()) {
    const first = rows.length;
    for (const fault of app.data.faults) {
      if (fault.kind !== kind) continue;
      const [start, end] = faultSpan(fault);
      let row = rows.findIndex((other, i) => i >= first && other.end <= start);
      if (row < 0) { row = rows.length; rows.push({ kind, isFirst: row === first, faults: [], end: 0 }); }
      rows[row].faults.push(fault);
      rows[row].end = end;
    }
  }
  return rows;
}

function headHeight() {
  return RULER_HEIGHT + faultRows().length * FAULT_HEIGHT + (app.data.phases.length ? 19 : 0);
}

function paintHead(ctx, width, height) {
  paintGrid(ctx, width, height);
  paintRuler(ctx, width);
  const rows = faultRows();
  rows.forEach((row, i) => paintFaultRow(ctx, width, height, row, RULER_HEIGHT + i * FAULT_HEIGHT));
  if (app.data.phases.length) paintPhases(ctx, width, height, RULER_HEIGHT + rows.length * FAULT_HEIGHT + 9);
  paintFrontLines(ctx, width, height);
}

function paintRuler(ctx, width) {
  const { from, to } = app.view;
  const x = scale(width);
  const step = tickStep(to - from, (width - GUTTER) / 110);
  const digits = Math.max(0, Math.min(6, 6 - Math.floor(Math.log10(step))));
  gutterText(ctx, "time", 11);
  ctx.textAlign = "center";
  ctx.fillStyle = theme.soft;
  for (let at = Math.ceil(from / step) * step; at <= to; at += step)
    if (x(at) > GUTTER + 18 && x(at) < width - 24) ctx.fillText((at / 1e6).toFixed(digits) + " s", x(at), 11);
}

function paintFaultRow(ctx, width, height, row, y) {
  const { from, to } = app.view;
  const x = scale(width);
  if (row.isFirst) gutterText(ctx, row.kind, y + FAULT_HEIGHT / 2, theme.ink);
  clipToPlot(ctx, width, height);
  for (const fault of row.faults) {
    const [start, end] = faultSpan(fault);
    if (end < from || start > to) continue;
    const left = Math.max(GUTTER, x(start));
    const size = Math.max(isZoomedOut() ? 1 : 3, Math.min(width, x(end)) - left);
    ctx.fillStyle = faultColor(fault.kind);
    ctx.globalAlpha = fault.bit === false ? 0.18 : 0.42;
    ctx.fillRect(left, y + 2, size, FAULT_HEIGHT - 4);
    ctx.globalAlpha = 1;
    ctx.fillRect(left, y + 2, isZoomedOut() ? Math.min(2.5, size / 4) : 2.5, FAULT_HEIGHT - 4);
    ctx.fillStyle = theme.ink;
    ctx.textAlign = "left";
    if (size > 24) ctx.fillText(fit(ctx, faultWords(fault), size - 10), left + 7, y + FAULT_HEIGHT / 2 + 0.5);
  }
  ctx.restore();
}

function faultWords(fault) {
  // A cut through the whole cluster is told by its plan alone.
  const isAll = fault.plan && fault.targets.length === app.data.nodes.length;
  const nodes = isAll ? "" : fault.targets.join(",") + "  ";
  return `${nodes}${fault.plan}${fault.bit === false ? "  (no effect seen)" : ""}`;
}

function paintPhases(ctx, width, height, y) {
  const { from, to } = app.view;
  const x = scale(width);
  gutterText(ctx, "phase", y);
  clipToPlot(ctx, width, height);
  app.data.phases.forEach((phase, i) => {
    const end = app.data.phases[i + 1]?.start ?? app.data.end;
    const left = Math.max(GUTTER, x(phase.start));
    if (end < from || phase.start > to) return;
    ctx.fillStyle = theme.faint;
    ctx.fillRect(Math.round(x(phase.start)), y - 8, 1, 16);
    ctx.textAlign = "left";
    ctx.fillStyle = theme.soft;
    ctx.fillText(fit(ctx, phase.name, x(end) - left - 6), left + 5, y);
  });
  ctx.restore();
}

/** Where there are no bands behind, the cursor and a span being dragged are still to be seen. */
function paintFrontLines(ctx, width, height) {
  const x = scale(width);
  clipToPlot(ctx, width, height);
  paintHand(ctx, x, height);
  ctx.restore();
}
