// One lane per thread, process, key or node. A lane is packed into rows in which operations do not
// overlap; calls and returns then both rise along a row, so what is visible is found by binary
// search, and only that is drawn.

const LANE_HEIGHT = 22;
const LANES_HEIGHT_MAX = 440;

const lanes = { rows: [], labels: [], rowOf: null, infos: [], crowds: [] };

function laneName(row) {
  if (app.group === "key") return opKey(row) ?? "(no key)";
  if (app.group === "node") return opNode(row) ?? "(no node)";
  return app.group === "process" ? "process " + app.ops.process[row] : "thread " + app.ops.thread[row];
}

function layoutLanes() {
  const ops = app.ops;
  const n = ops.index.length;
  const byLane = new Map();
  for (let i = 0; i < n; i++) {
    const name = laneName(i);
    let lane = byLane.get(name);
    if (!lane) byLane.set(name, (lane = { ops: [], isWanted: false }));
    lane.ops.push(i);
    lane.isWanted ||= isMatch(i);
  }
  const order = new Intl.Collator("en", { numeric: true });
  const names = [...byLane.keys()].filter((name) => byLane.get(name).isWanted).sort(order.compare);
  lanes.rows = []; lanes.labels = []; lanes.infos = [];
  lanes.rowOf = new Int32Array(n).fill(-1);
  for (const name of names) {
    const ends = []; // of the last operation in each row of this lane
    const first = lanes.rows.length;
    for (const i of byLane.get(name).ops) {
      let row = ends.findIndex((end) => end <= ops.call[i]);
      if (row < 0) { row = ends.length; ends.push(0); lanes.rows.push([]); lanes.infos.push([]); lanes.labels.push(row ? "" : name); }
      ends[row] = ops.ret[i];
      lanes.rows[first + row].push(i);
      lanes.rowOf[i] = first + row;
      if (ops.outcome[i] >= 2) lanes.infos[first + row].push(i);
    }
  }
  lanes.crowds = lanes.rows.map(crowdOf);
}

function lanesHeight() {
  return isZoomedOut() ? LANE_HEIGHT : Math.max(LANE_HEIGHT, lanes.rows.length * LANE_HEIGHT);
}

function paintFoldedLanes(ctx) {
  const count = Number(operationsInView().toPrecision(2)).toLocaleString("en");
  gutterText(ctx, "operations", LANE_HEIGHT / 2);
  ctx.fillText(`About ${count} in view. Zoom in or filter to see single operations.`, GUTTER + 5, LANE_HEIGHT / 2);
}

function paintLanes(ctx, width, height, scrollTop) {
  const ops = app.ops;
  const { from, to } = app.view;
  const x = scale(width);
  paintGrid(ctx, width, height);
  paintBands(ctx, width, height);
  const firstRow = Math.floor(scrollTop / LANE_HEIGHT);
  const lastRow = Math.min(lanes.rows.length - 1, Math.ceil((scrollTop + height) / LANE_HEIGHT));
  const reads = readsByFunction(ops);
  const room = new Room();
  for (let r = firstRow; r <= lastRow; r++) {
    const y = r * LANE_HEIGHT - scrollTop;
    ctx.fillStyle = theme.line;
    if (lanes.labels[r] && r) ctx.fillRect(0, y, width, 0.5);
    if (lanes.labels[r]) gutterText(ctx, lanes.labels[r], y + LANE_HEIGHT / 2, theme.ink);
    const list = lanes.rows[r];
    clipToPlot(ctx, width, height);
    paintTails(ctx, r, y, x, width);
    const crowd = lanes.crowds[r];
    const isFar = crowd !== null && (to - from) / (width - GUTTER) >= crowd.span;
    const thin = isFar ? fromAfar(crowd, x) : new Looks();
    const drawn = isFar ? crowd.slow : list;
    for (let k = lowerBound(drawn, from, (i) => ops.ret[i]); k < drawn.length && ops.call[drawn[k]] <= to; k++) {
      const i = drawn[k];
      const left = x(ops.call[i]);
      const right = ops.outcome[i] === 3 ? width : x(ops.ret[i]);
      if (right - left < 1 && i !== app.pinned && i !== app.hover) {
        if (!isFar) thin.add(left, look(i, reads)); // a crowd has it already
      } else paintOp(ctx, i, left, Math.max(1.5, right - left - 0.5), y + 3, LANE_HEIGHT - 6, reads[ops.f[i]], room);
    }
    // Of a crowd only those that last are drawn one by one, but the one that is looked at always is.
    for (const i of isFar ? [app.pinned, app.hover] : [])
      if (i >= 0 && lanes.rowOf[i] === r) paintOp(ctx, i, x(ops.call[i]), Math.max(1.5, x(ops.ret[i]) - x(ops.call[i])), y + 3, LANE_HEIGHT - 6, reads[ops.f[i]], room);
    paintThin(ctx, thin, y + 3, LANE_HEIGHT - 6);
    ctx.restore();
  }
  if (!lanes.rows.length) gutterText(ctx, ops.index.length ? "no operation matches the filter" : "no operations", LANE_HEIGHT / 2);
  paintPrefix(ctx, width, height, scrollTop, x, room);
}

function paintOp(ctx, i, left, size, y, height, isRead, room) {
  const ops = app.ops;
  const outcome = ops.outcome[i];
  ctx.globalAlpha = isMatch(i) ? 1 : 0.16;
  if (outcome === 0) {
    ctx.fillStyle = isRead ? theme["ok-read"] : theme.ok;
    ctx.fillRect(left, y, size, height);
  } else if (outcome === 1 && size < 4) {
    // Too thin for an outline: half as tall still is another shape than ok.
    ctx.fillStyle = theme.fail;
    ctx.fillRect(left, y + height / 2, size, height / 2);
  } else if (outcome === 1) {
    ctx.strokeStyle = theme.fail;
    ctx.lineWidth = 1.3;
    ctx.strokeRect(left + 0.7, y + 0.7, Math.max(0.4, size - 1.4), height - 1.4);
    ctx.lineWidth = 1;
  } else {
    ctx.fillStyle = theme.hatch;
    ctx.fillRect(left, y, size, height);
    ctx.fillStyle = theme.info;
    ctx.fillRect(left, y, 2, height);
  }
  if (size > 30 || size > ops.label[i].length * 6.7 + 6) {
    // The number of a step sits at the start of its bar; the label makes room for it.
    const start = Math.max(left, GUTTER) + badgeWidth(i);
    const text = fit(ctx, ops.label[i], left + size - start - 6);
    // What the filter leaves out gives way to the badges of what it lets pass.
    if (text && (isMatch(i) || !hasBadges())) {
      const widthOfText = ctx.measureText(text).width;
      room.add(start + 3, y + height / 2, widthOfText + 2, 13);
      room.labelled.add(i);
      if (outcome >= 2) { ctx.fillStyle = theme.card; ctx.fillRect(start + 2.5, y + 1, widthOfText + 4, height - 2); }
      ctx.textAlign = "left";
      ctx.fillStyle = outcome === 0 ? (isRead ? theme["ok-read-ink"] : theme["ok-ink"]) : outcome === 1 ? theme.fail : theme.info;
      ctx.fillText(text, start + 4, y + height / 2 + 0.5);
    }
  }
  if (i === app.pinned || i === app.hover) {
    ctx.globalAlpha = 1;
    ctx.strokeStyle = theme.ink;
    ctx.lineWidth = 2;
    ctx.strokeRect(left - 1, y - 1, size + 2, height + 2);
    ctx.lineWidth = 1;
  }
  ctx.globalAlpha = 1;
}

/**
 * What nobody knows may still happen: it fades towards the end of the run, below the row's ops. A
 * later one lies over an earlier one, which is drawn only up to there.
 */
function paintTails(ctx, r, y, x, width) {
  const ops = app.ops;
  const infos = lanes.infos[r];
  const last = Math.min(infos.length, lowerBound(infos, app.view.to, (i) => ops.call[i]) + 1);
  const begin = (i) => x(ops.outcome[i] === 3 ? ops.call[i] : ops.ret[i]);
  const end = x(app.data.end);
  let until = Math.min(end, width);
  for (let k = last - 1; k >= 0 && until > GUTTER; k--) {
    const i = infos[k];
    const start = begin(i);
    if (start >= until - 1) continue;
    const fade = ctx.createLinearGradient(start, 0, end, 0);
    fade.addColorStop(0, theme.info);
    fade.addColorStop(1, theme.info + "00"); // "transparent" would fade through black
    ctx.fillStyle = fade;
    ctx.globalAlpha = isMatch(i) ? 0.75 : 0.12;
    ctx.fillRect(Math.max(start, GUTTER), y + LANE_HEIGHT - 3.5, until - Math.max(start, GUTTER), 2);
    until = Math.max(start, GUTTER);
  }
  ctx.globalAlpha = 1;
}

function opAt(px, py, width, scrollTop) {
  const row = Math.floor((py + scrollTop) / LANE_HEIGHT);
  const list = lanes.rows[row];
  if (!list || px < GUTTER || isZoomedOut()) return -1;
  const ops = app.ops;
  const { from, to } = app.view;
  const slack = ((to - from) / (width - GUTTER)) * 3;
  const at = timeAt(px, width);
  const k = lowerBound(list, at - slack, (i) => ops.ret[i]);
  const candidates = [list[k], list[k + 1]].filter((i) => i !== undefined && ops.call[i] <= at + slack);
  const inside = candidates.find((i) => ops.call[i] <= at && at <= ops.ret[i]);
  return inside ?? candidates[0] ?? -1;
}

/** Scroll the lanes so that the row of this operation can be seen. */
function reveal(row) {
  const box = document.getElementById("lanes");
  const y = lanes.rowOf[row] * LANE_HEIGHT;
  if (box) box.firstChild.style.height = lanesHeight() + "px"; // the lanes may have just unfolded
  if (box && y >= 0 && (y < box.scrollTop || y > box.scrollTop + box.clientHeight - LANE_HEIGHT)) box.scrollTop = y - box.clientHeight / 2;
}

/** The strip of the lanes: it scrolls, and its canvas is as large as what can be seen of it. */
function lanesStrip(box) {
  const spacer = el("div", { class: "spacer" });
  const area = new Strip(box, "lanes", () => Math.min(lanesRoom(area.box), lanesHeight()), "", (ctx, width, height) => {
    spacer.style.height = lanesHeight() + "px";
    area.canvas.setAttribute("aria-label", `operations by ${app.group}, ${matchingText()}, ${seconds(app.view.from)} to ${seconds(app.view.to)}`);
    if (isZoomedOut()) paintFoldedLanes(ctx);
    else paintLanes(ctx, width, height, area.box.scrollTop);
  }, "hover");
  area.box.append(spacer);
  spacer.append(area.canvas);
  area.box.addEventListener("scroll", () => redraw("hover"));
  return area;
}

function lanesRoom(box) {
  return isPrinting ? 3 * LANES_HEIGHT_MAX : Math.max(LANES_HEIGHT_MAX, box.clientHeight);
}
