// A cycle of transactions, drawn: a cycle is a ring, so that is how its nodes are placed.

const RECORD_WIDTH = 236;
const MICRO_HEIGHT = 17;
const MICROS_MAX = 8;
const RECORDS_MAX = 4; // of more transactions only the names are drawn
const RING_MAX = 12; // of still more there is only text

/** The ring, and the reason for each of its edges. */
function cycleView({ cycle }) {
  const count = cycle.txns.length;
  return el("div", { class: "cycle picture" },
    count <= RING_MAX ? el("div", { class: "drawing" }, ring(cycle, involvedMicros(cycle))) : el("p", { class: "soft" }, `a cycle of ${count} transactions is too long to draw`),
    el("ol", { class: "edges" }, cycle.edges.map((edge, i) => el("li", { "data-edge": i },
      el("b", {}, cycle.txns[edge.source].name), el("span", { class: `edge-kind k-${edge.kind}`, title: ORDINARY[edge.kind] ?? "" }, edge.kind), el("b", {}, cycle.txns[edge.target].name),
      el("div", {}, edge.why)))));
}

/** The other names of a cycle, and its transactions in full. */
function cycleNotes({ cycle }) {
  const involved = involvedMicros(cycle);
  return el("div", {},
    cycle.also.length ? el("p", { class: "soft" }, `This cycle also counts as ${cycle.also.join(", ")}.`) : null,
    el("div", { class: "records" }, cycle.txns.map((txn, i) => el("div", { class: "record" },
      el("div", {}, el("b", {}, txn.name), " ", txn.op === null ? null : opLink(txn.op, `op ${app.ops.index[txn.op]}, process ${app.ops.process[txn.op]}, ${seconds(app.ops.call[txn.op])}`)),
      txn.micros.map((micro, m) => el("div", { class: involved[i].has(m) ? "mono hot" : "mono" }, micro))))));
}

/** For each transaction, the places of the micro-operations that an edge rests on. */
function involvedMicros(cycle) {
  const involved = cycle.txns.map(() => new Set());
  for (const edge of cycle.edges) {
    if (edge.source_micro !== null) involved[edge.source].add(edge.source_micro);
    if (edge.target_micro !== null) involved[edge.target].add(edge.target_micro);
  }
  return involved;
}

function ring(cycle, involved) {
  const count = cycle.txns.length;
  const asRecords = count <= RECORDS_MAX;
  const heights = cycle.txns.map((txn) => (asRecords ? 30 + MICRO_HEIGHT * (Math.min(txn.micros.length, MICROS_MAX) + (txn.micros.length > MICROS_MAX ? 1 : 0)) : 34));
  const width = asRecords ? RECORD_WIDTH : 64;
  const tallest = Math.max(...heights);
  const spots = ringSpots(count, asRecords, tallest);
  const boxes = spots.map(([x, y], i) => ({ x, y, w: width, h: heights[i] }));
  const middle = [spots.reduce((sum, [x]) => sum + x, 0) / count, spots.reduce((sum, [, y]) => sum + y, 0) / count];
  const labels = cycle.edges.map((edge, i) => labelBox(cycle.edges, i, boxes, middle, count));
  const pad = 8;
  const left = Math.min(...[...boxes, ...labels].map((b) => b.x - b.w / 2)) - pad, right = Math.max(...[...boxes, ...labels].map((b) => b.x + b.w / 2)) + pad;
  const top = Math.min(...[...boxes, ...labels].map((b) => b.y - b.h / 2)) - pad, bottom = Math.max(...[...boxes, ...labels].map((b) => b.y + b.h / 2)) + pad;
  const words = cycle.edges.map((edge) => `${cycle.txns[edge.source].name} ${edge.kind} ${cycle.txns[edge.target].name}`).join(", ");
  return svg("svg", { viewBox: `${left} ${top} ${right - left} ${bottom - top}`, width: right - left, height: bottom - top, role: "img", "aria-label": `cycle: ${words}` },
    cycle.edges.map((_, i) => edgePath(cycle.edges, i, boxes, middle, count)),
    cycle.txns.map((txn, i) => (asRecords ? record(txn, boxes[i], involved[i]) : dot(txn, boxes[i]))),
    cycle.edges.map((edge, i) => edgeLabel(edge, i, labels[i])));
}

function ringSpots(count, asRecords, tallest) {
  if (count === 1) return [[0, 0]];
  if (asRecords) {
    const dx = RECORD_WIDTH / 2 + 62, dy = tallest / 2 + 48;
    if (count === 2) return [[-dx, 0], [dx, 0]];
    if (count === 3) return [[-dx, -dy], [dx, -dy], [0, dy]];
    return [[-dx, -dy], [dx, -dy], [dx, dy], [-dx, dy]];
  }
  const radius = Math.max(120, (count * 118) / (2 * Math.PI));
  return Array.from({ length: count }, (_, i) => {
    const angle = -Math.PI / 2 + (i * 2 * Math.PI) / count;
    return [radius * 1.25 * Math.cos(angle), radius * Math.sin(angle)];
  });
}

/** From border to border, bent away from the middle of the ring. */
function curve(edges, i, boxes, middle, count) {
  const edge = edges[i];
  const a = boxes[edge.source], b = boxes[edge.target];
  if (a === b) { // no cycle of ours has one, but a picture must not fail
    return { from: [a.x + a.w / 4, a.y - a.h / 2], to: [a.x - a.w / 4, a.y - a.h / 2], bend: [a.x, a.y - a.h / 2 - 60] };
  }
  const dx = b.x - a.x, dy = b.y - a.y, length = Math.hypot(dx, dy);
  let normal = [-dy / length, dx / length];
  const centre = [(a.x + b.x) / 2, (a.y + b.y) / 2];
  // Of several edges between the same two each one is bent a little more.
  const pair = (one) => [one.source, one.target].sort().join();
  const before = edges.slice(0, i).filter((one) => pair(one) === pair(edge)).length;
  if (count === 2) normal = [0, i % 2 ? 1 : -1];
  else if ((centre[0] - middle[0]) * normal[0] + (centre[1] - middle[1]) * normal[1] < 0) normal = [-normal[0], -normal[1]];
  const away = count === 2 ? Math.min(a.h, b.h) * 0.75 + 34 * Math.floor(i / 2) : 34 + 52 * before;
  const bend = [centre[0] + normal[0] * away, centre[1] + normal[1] * away];
  return { from: border(a, bend), to: border(b, bend), bend };
}

function border(box, towards) {
  const dx = towards[0] - box.x, dy = towards[1] - box.y;
  const share = Math.min(dx ? box.w / 2 / Math.abs(dx) : Infinity, dy ? box.h / 2 / Math.abs(dy) : Infinity, 1);
  return [box.x + dx * share, box.y + dy * share];
}

function edgePath(edges, i, boxes, middle, count) {
  const edge = edges[i];
  const { from, to, bend } = curve(edges, i, boxes, middle, count);
  const length = Math.hypot(to[0] - bend[0], to[1] - bend[1]) || 1;
  const [ux, uy] = [(to[0] - bend[0]) / length, (to[1] - bend[1]) / length];
  const foot = [to[0] - 11 * ux, to[1] - 11 * uy];
  const head = [to, [foot[0] - 5 * uy, foot[1] + 5 * ux], [foot[0] + 5 * uy, foot[1] - 5 * ux]];
  return svg("g", { class: `k-${edge.kind}` }, svg("title", {}, edge.why),
    svg("path", { class: "edge", d: `M${from.join(" ")}Q${bend.join(" ")} ${foot.join(" ")}` }),
    svg("polygon", { class: "head", points: head.map((point) => point.join(",")).join(" ") }));
}

/** The pill with number and kind of an edge, on the middle of its curve. */
function labelBox(edges, i, boxes, middle, count) {
  const { from, to, bend } = curve(edges, i, boxes, middle, count);
  return { text: `${i + 1} ${edges[i].kind}`, x: from[0] / 4 + bend[0] / 2 + to[0] / 4, y: from[1] / 4 + bend[1] / 2 + to[1] / 4,
    w: 14 + (edges[i].kind.length + 2 + (i > 8 ? 1 : 0)) * 7.4, h: 22 };
}

function edgeLabel(edge, i, { text, x, y, w, h }) {
  return svg("g", { class: `edge-label k-${edge.kind}`, "data-edge": i }, svg("rect", { x: x - w / 2, y: y - h / 2, width: w, height: h, rx: h / 2 }),
    svg("text", { x, y: y + 4.5, "text-anchor": "middle" }, text), svg("title", {}, edge.why));
}

function nodeGroup(txn, ...children) {
  const show = () => { if (txn.op !== null) { goTo(txn.op); toTimeline(); } };
  const group = svg("g", { class: "txn", tabindex: "0", "data-txn": txn.name, role: "button", "aria-label": `${txn.name}: ${txn.micros.join(", ")}` }, children);
  group.addEventListener("click", show);
  group.addEventListener("keydown", (event) => { if (event.key === "Enter") show(); });
  return group;
}

/** Of a long list the end is what tells: there stands what was appended last. */
function shortened(text, size) {
  if (text.length <= size) return text;
  const list = text.indexOf("[") + 1;
  if (list === 0 || list > size / 2) return `${text.slice(0, size - 1)}…`;
  const end = text.slice(text.length - (size - list - 1));
  return `${text.slice(0, list)}…${end.slice(Math.max(0, end.indexOf(",")))}`;
}

function record(txn, box, involved) {
  const x = box.x - box.w / 2, y = box.y - box.h / 2;
  const ops = app.ops;
  const where = txn.op === null ? "" : `op ${ops.index[txn.op]} · process ${ops.process[txn.op]} · ${seconds(ops.call[txn.op])}`;
  const rows = txn.micros.slice(0, MICROS_MAX).map((micro, i) => svg("g", { class: involved.has(i) ? "micro hot" : "micro" },
    involved.has(i) ? svg("rect", { x: x + 4, y: y + 25 + i * MICRO_HEIGHT, width: box.w - 8, height: MICRO_HEIGHT, rx: 3 }) : null,
    svg("text", { x: x + 10, y: y + 38 + i * MICRO_HEIGHT }, shortened(micro, 30)), svg("title", {}, micro)));
  const more = txn.micros.length - MICROS_MAX;
  return nodeGroup(txn, svg("rect", { class: "box", x, y, width: box.w, height: box.h, rx: 7 }),
    svg("text", { class: "name", x: x + 10, y: y + 18 }, txn.name), svg("text", { class: "where", x: x + box.w - 10, y: y + 17.5, "text-anchor": "end" }, where),
    rows, more > 0 ? svg("text", { class: "where", x: x + 10, y: y + 38 + MICROS_MAX * MICRO_HEIGHT }, `and ${more} more`) : null);
}

function dot(txn, box) {
  return nodeGroup(txn, svg("rect", { class: "box", x: box.x - box.w / 2, y: box.y - box.h / 2, width: box.w, height: box.h, rx: box.h / 2 }),
    svg("text", { class: "name", x: box.x, y: box.y + 5, "text-anchor": "middle" }, txn.name), svg("title", {}, txn.micros.join(", ")));
}
