"use strict";
// Draws the rows of rows.py. Each has a line of text, and beside it marks in one SVG.
// Rows are in order of time, but not to scale. Values of the run become text nodes only.

const byId = (id) => document.getElementById(id);
const data = JSON.parse(byId("data").textContent);
const ROW = 20; // as in diagram.css
const FIRST_LANE = 140;
const NAME_CHARS = Math.max(...data.lanes.map((name) => name.length));
const LANE = data.lanes.length > 6 ? 64 : data.lanes.length > 4 ? 72 : 96;
const TEXT_LEFT = FIRST_LANE + LANE * (data.lanes.length - 1) + 28;
const CLIENTS = data.lanes[0];
const FRAME = ["fault", "undone", "phase", "start", "end", "gap"]; // no filter hides these

const unfolded = new Set();
let shown = [];
let chosen = null;
let isRawOpen = false;

const laneX = (node) => FIRST_LANE + LANE * data.lanes.indexOf(node);
const seconds = (ns) => (Math.floor(ns / 1000) / 1e6).toFixed(6);
const isMessage = (row) => row.kind === "send" || row.kind === "arrival";
const isOfClients = (row) => [row.node, row.target].includes(CLIENTS);

function add(parent, tag, text, className = "") {
  const element = parent.appendChild(document.createElement(tag));
  element.textContent = text;
  element.className = className;
  return element;
}

function who(row) {
  if (isMessage(row)) return `${row.node} → ${row.target}`;
  return row.target ? `at ${row.target}` : (row.node ?? "");
}

// ---- which rows ----

function passes(row) {
  if (row.is_evidence || FRAME.includes(row.kind)) return true;
  if (isOfClients(row) && !byId("clients").checked) return false;
  if (row.has_other_key && !byId("other-keys").checked) return false;
  if (["disk", "log"].includes(row.kind) && !byId(row.kind).checked) return false;
  const words = `${who(row)} ${row.why ?? ""} ${row.text} ${row.whole ?? ""}`;
  return words.toLowerCase().includes(byId("search").value.toLowerCase());
}

function folded(rows) {
  const lines = [];
  for (const row of rows) {
    if (!row.is_idle || row.is_evidence || byId("idle").checked || unfolded.has(row)) lines.push(row);
    else if (lines.at(-1)?.kind === "fold") lines.at(-1).rows.push(row);
    else lines.push({ kind: "fold", at_ns: row.at_ns, rows: [row] });
  }
  return lines.map((line) => {
    if (line.kind !== "fold") return line;
    if (line.rows.length === 1) return line.rows[0];
    const lost = line.rows.filter((row) => row.kind === "send" && row.fate).length;
    const fates = lost ? `, ${lost} of them lost or late` : "";
    const kinds = new Set(line.rows.map((row) => (row.is_handshake ? "handshake" : "repeated")));
    return { ...line, text: `${line.rows.length} ${[...kinds].join(" and ")} messages${fates}` };
  });
}

// The place of the first shown row that is not before a time.
function placeOf(ns) {
  let [low, high] = [0, shown.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (shown[middle].at_ns < ns) low = middle + 1;
    else high = middle;
  }
  return low;
}

// ---- marks ----

function path(svg, steps, className) {
  const element = svg.appendChild(document.createElementNS(svg.namespaceURI, "path"));
  element.setAttribute("d", steps);
  element.setAttribute("class", className);
}

const cross = (x, y) => `M${x - 4} ${y - 4}l8 8m0 -8l-8 8`;
const square = (x, y) => `M${x - 4} ${y - 4}h8v8h-8z`;
const ring = (x, y, r) => `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`;

function arrow(svg, x, y, toX, toY, className) {
  const angle = Math.atan2(toY - y, toX - x);
  const barb = (turn) => `${toX - 8 * Math.cos(angle + turn)} ${toY - 8 * Math.sin(angle + turn)}`;
  path(svg, `M${x} ${y}L${toX} ${toY}`, className);
  path(svg, `M${toX} ${toY}L${barb(0.35)}L${barb(-0.35)}z`, `${className} solid`);
}

function drawMessage(svg, row, y) {
  const [x, toX] = [laneX(row.node), laneX(row.target)];
  const short = toX - Math.sign(toX - x) * (row.fate === "refused" ? 8 : LANE / 2);
  if (row.kind === "arrival") {
    arrow(svg, x, y, toX, y, "late");
  } else if (!row.fate) {
    // It ends above the first row that came after its arrival.
    const toY = Math.max(y + 6, ROW * placeOf(row.arrived_ns) - 2);
    arrow(svg, x, y, toX, toY, row.is_evidence ? "evidence" : isOfClients(row) ? "client" : "send");
  } else {
    path(svg, `M${x} ${y}H${short}`, `${row.fate} dashed`);
    if (row.fate === "late") path(svg, ring(short, y, 4), "late hollow");
    else if (row.fate !== "open") path(svg, cross(short, y), row.fate);
  }
}

function drawRow(svg, row, y) {
  const x = laneX(row.node);
  const evidence = row.is_evidence ? "evidence" : "";
  if (isMessage(row)) drawMessage(svg, row, y);
  else if (row.kind === "disk") {
    const fill = / ends( \(\d+ times\))?$/.test(row.text) ? "solid" : "hollow";
    path(svg, row.text.endsWith(" begins") ? `M${x - 5} ${y}h10` : square(x, y), `disk ${fill}`);
  } else if (row.kind === "invoke") path(svg, ring(x, y, 3.5), `hollow ${evidence}`);
  else if (row.kind === "op") path(svg, ring(x, y, 3.5), `solid ${evidence}`);
  else if (row.kind === "start") path(svg, `M${x - 6} ${y - 4}h12l-6 9z`, "solid");
  else if (row.kind === "end") path(svg, `M${x - 9} ${y - 1}h18v3h-18z`, "end solid");
  else if (row.node) path(svg, ring(x, y, 1.5), `solid ${evidence}`);
}

function drawLanes(svg) {
  const yOf = (ns, kinds) => {
    let place = placeOf(ns ?? Infinity);
    while (shown[place + 1]?.at_ns === ns && !kinds.includes(shown[place].kind)) place++;
    return Math.min(ROW * (place + 0.5), ROW * shown.length);
  };
  const extent = (span, ...kinds) => [yOf(span.since_ns, kinds), yOf(span.until_ns, kinds)];
  for (const node of data.lanes) {
    let [x, y] = [laneX(node), 0];
    for (const span of data.spans.filter((each) => each.text === node)) {
      const [top, bottom] = extent(span, ...(span.kind === "down" ? ["start", "end"] : ["fault", "undone"]));
      path(svg, `M${x} ${top}V${bottom}`, span.kind);
      if (span.kind === "down") {
        path(svg, `M${x} ${y}V${top}`, "life");
        y = bottom;
      }
    }
    path(svg, `M${x} ${y}V${ROW * shown.length}`, "life");
  }
  for (const span of data.spans.filter((each) => each.kind === "fault")) {
    const [top, bottom] = extent(span, "fault", "undone");
    path(svg, `M6 ${top}V${bottom}`, "active");
  }
}

// ---- the page ----

function draw() {
  shown = folded(data.rows.filter(passes));
  const rows = document.createDocumentFragment();
  const svg = document.createElementNS("http://www.w3.org/2000/svg", "svg");
  svg.setAttribute("width", TEXT_LEFT);
  svg.setAttribute("height", ROW * shown.length);
  drawLanes(svg);
  shown.forEach((row, place) => {
    const line = add(rows, "div", "", `event${row.is_evidence ? " evidence" : ""}`);
    line.dataset.kind = row.kind;
    add(line, "time", seconds(row.at_ns));
    add(line, "span", `${who(row).padEnd(2 * NAME_CHARS + 3)} `, "who");
    if (row.why) add(line, "span", `${row.why}  `, `fate ${row.fate}`);
    add(line, "span", row.text);
    line.classList.toggle("chosen", row === chosen);
    line.onclick = () => choose(row);
    drawRow(svg, row, ROW * (place + 0.5));
  });
  byId("rows").replaceChildren(rows, svg);
}

function choose(row) {
  if (row.kind === "fold") {
    row.rows.forEach((each) => unfolded.add(each));
    draw();
    return;
  }
  chosen = row;
  document.querySelector(".chosen")?.classList.remove("chosen");
  byId("rows").children[shown.indexOf(row)].classList.add("chosen");
  const detail = byId("detail");
  detail.replaceChildren();
  detail.classList.remove("soft");
  detail.scrollTop = 0;
  add(detail, "pre", [who(row), row.why, row.text].filter(Boolean).join("  "));
  const stopAt = (ns, node, words) => {
    if (!data.command) return; // real processes cannot be stopped there again
    const debug = data.nodes.includes(node) ? ` --debug ${node}` : "";
    add(detail, "pre", `${data.command} --until ${seconds(ns)}${debug}  # stop ${words}`, "replay");
  };
  if (row.kind !== "arrival") stopAt(row.at_ns, row.node === CLIENTS ? "" : row.node, "before this");
  if (row.arrived_ns && row.target !== CLIENTS) stopAt(row.arrived_ns, row.target, "before it arrives");
  if (row.whole) {
    const raw = add(detail, "details", "");
    add(raw, "summary", isMessage(row) ? "Raw message" : "Full text");
    add(raw, "pre", row.whole);
    raw.open = isRawOpen;
    raw.ontoggle = () => { isRawOpen = raw.open; };
  }
}

function scrollToPlace(place) {
  byId("scroller").scrollTop = ROW * place - 0.8 * byId("scroller").clientHeight;
}

function tellFaults() {
  const ns = shown[Math.floor(byId("scroller").scrollTop / ROW)]?.at_ns;
  const holds = (span) => span.kind === "fault" && span.since_ns < ns && ns < (span.until_ns ?? Infinity);
  const faults = data.spans.filter(holds).map((span) => span.text);
  byId("active-faults").textContent = faults.length ? `Active faults: ${faults.join("; ")}` : "";
}

function goToEvidence(direction) {
  const here = shown.includes(chosen) ? shown.indexOf(chosen) : placeOf(data.focus_ns) - 1;
  const others = direction > 0 ? shown.slice(here + 1) : shown.slice(0, Math.max(here, 0)).reverse();
  const row = others.find((each) => each.is_evidence);
  if (row) {
    choose(row);
    scrollToPlace(shown.indexOf(row));
  }
}

function drawAgain() {
  draw();
  if (shown.includes(chosen)) scrollToPlace(shown.indexOf(chosen));
  else showStart();
}

// Shows the request that went wrong. As far as they fit, its response and the earlier evidence are
// shown too. Without a finding, the page starts at the first operation, after the set-up.
function showStart() {
  const scroller = byId("scroller");
  if (data.focus_ns === null) {
    scroller.scrollTop = ROW * (shown.findIndex((row) => row.kind === "invoke") - 1);
    return;
  }
  const evidence = shown.filter((row) => row.is_evidence);
  const last = evidence.findLast((row) => row.at_ns <= data.focus_ns) ?? evidence[0];
  const failing = evidence.filter((row) => row.op !== undefined && row.op === last.op);
  const request = failing.find((row) => row.kind === "send" && row.node === CLIENTS) ?? failing[0] ?? last;
  if (request) choose(request);
  if (!failing.length) {
    scrollToPlace(request ? shown.indexOf(request) : placeOf(data.focus_ns));
    return;
  }
  const fitting = Math.floor(scroller.clientHeight / ROW) - 2;
  const [from, to] = [shown.indexOf(failing[0]), shown.indexOf(failing.at(-1))];
  const top = Math.min(from, Math.max(shown.indexOf(evidence[0]), to + 1 - fitting));
  scroller.scrollTop = ROW * (Math.max(top, shown.indexOf(request) + 1 - fitting) - 1);
}

const root = document.documentElement;
const dark = matchMedia("(prefers-color-scheme: dark)");
const setTheme = (isDark) => { root.dataset.theme = isDark ? "dark" : "light"; };
setTheme(dark.matches);
dark.onchange = () => setTheme(dark.matches);
byId("theme").onclick = () => setTheme(root.dataset.theme !== "dark");

byId("sentence").textContent = data.sentence;
byId("sentence").hidden = byId("verdict").hidden = !data.sentence;
if (data.sentence) byId("top").classList.replace("v-none", "v-invalid");
for (const note of data.notes) add(byId("notes"), "li", note);
byId("notes").hidden = !data.notes.length;
for (const node of data.lanes) add(byId("lane-names"), "b", node).style.left = `${laneX(node)}px`;
document.body.style.setProperty("--text-left", `${TEXT_LEFT}px`);
byId("other-keys").parentElement.hidden = !data.rows.some((row) => row.has_other_key);
byId("earlier").onclick = () => goToEvidence(-1);
byId("later").onclick = () => goToEvidence(1);
byId("earlier").hidden = byId("later").hidden = !data.rows.some((row) => row.is_evidence);
byId("scroller").onscroll = tellFaults;
byId("controls").oninput = drawAgain;
byId("controls").onsubmit = (event) => event.preventDefault();
drawAgain();
root.dataset.state = "ready";
