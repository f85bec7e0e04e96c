// The linearizable prefix of the anomaly that is being looked at, drawn over the lanes: numbered
// points in their order, and a cross on what cannot come next.

const marked = new Set();
function markAnomaly(anomaly) {
  marked.clear();
  for (const entry of anomaly ? [...anomaly.steps, ...anomaly.rejected] : []) marked.add(entry.op);
}

function paintPrefix(ctx, width, height, scrollTop, x) {
  const anomaly = app.data.anomalies[app.anomaly];
  if (!anomaly || app.view.to - app.view.from > Math.max(60 * (anomaly.end - anomaly.start), 2e6)) return;
  const y = (row) => lanes.rowOf[row] * LANE_HEIGHT + LANE_HEIGHT / 2 - scrollTop;
  const points = anomaly.steps.map((step, i) => ({ row: step.op, x: x(step.at) + 9, y: y(step.op), n: anomaly.steps_cut + i + 1 }))
    .filter((point) => lanes.rowOf[point.row] >= 0);
  // Moments that coincide are told apart by moving them a little: their order is what counts.
  for (let i = 1; i < points.length; i++) points[i].x = Math.max(points[i].x, Math.min(points[i - 1].x + 6, x(app.ops.ret[points[i].row]) - 3));
  clipToPlot(ctx, width, height);
  ctx.strokeStyle = theme.mark;
  ctx.lineWidth = 1.8;
  ctx.beginPath();
  points.forEach((point, i) => {
    const before = points[i - 1];
    if (!before) { ctx.moveTo(point.x, point.y); return; }
    if (before.y === point.y && point.x - before.x > 40) { // along a lane it goes below the words
      ctx.lineTo(before.x + 9, point.y + LANE_HEIGHT / 2 - 2);
      ctx.lineTo(point.x - 9, point.y + LANE_HEIGHT / 2 - 2);
    }
    ctx.lineTo(point.x, point.y);
  });
  ctx.stroke();
  ctx.textAlign = "center";
  for (const point of points) {
    ctx.fillStyle = theme.mark;
    ctx.beginPath(); ctx.arc(point.x, point.y, point.n > 99 ? 11 : 8.5, 0, 7); ctx.fill();
    ctx.fillStyle = theme.card;
    ctx.font = "bold 10px " + FONT.slice(5);
    ctx.fillText(String(point.n), point.x, point.y + 0.5);
  }
  for (const entry of anomaly.rejected) {
    if (lanes.rowOf[entry.op] < 0) continue;
    const left = x(app.ops.call[entry.op]);
    const right = Math.min(x(app.ops.ret[entry.op]), width);
    const middle = y(entry.op);
    ctx.strokeStyle = theme.mark;
    ctx.lineWidth = 2;
    ctx.strokeRect(left, middle - LANE_HEIGHT / 2 + 2, Math.max(2, right - left), LANE_HEIGHT - 4);
    const at = Math.max(left + 8, Math.min(x(entry.at) + 9, right - 9));
    ctx.fillStyle = theme.card;
    ctx.beginPath(); ctx.arc(at, middle, 9, 0, 7); ctx.fill(); ctx.stroke();
    ctx.lineWidth = 2.6;
    ctx.beginPath();
    ctx.moveTo(at - 4, middle - 4); ctx.lineTo(at + 4, middle + 4);
    ctx.moveTo(at + 4, middle - 4); ctx.lineTo(at - 4, middle + 4);
    ctx.stroke();
  }
  ctx.lineWidth = 1;
  ctx.font = FONT;
  ctx.restore();
}

