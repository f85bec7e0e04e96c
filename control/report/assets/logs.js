// The nodes' logs, merged by time, following the cursor. Only the rows that can be seen exist: all
// rows are of one height, so the scroll bar says which.

const LOG_ROW_HEIGHT = 19;
const LOG_PRINTED_MAX = 40;
const LEVELS = ["info", "warning", "error", "raw"];
const LEVEL_SIGN = [" ", "W", "E", "?"];
const LEVEL_CHOICES = [["0", "all lines"], ["1", "warnings, errors and raw lines"], ["2", "errors"], ["3", "raw lines (without a timestamp)"]];

// How lines of our node begin: with moments and a name that stand in the columns before them.
const STAMP = /^\S+Z mono_ms=\d+ \S+ /;

const logs = {
  lines: [], // [time or null, log, place in it, level], in order of time
  shown: [], // places of the lines that pass all filters
  off: new Set(), // logs that are not shown
  least: 0,
  wanted: "",
  follows: true,
  current: -1, // place in `shown` of the last line before the cursor
  named: null, // [log, place]: the line that a finding is about
  jumps: false, // to the named line, next time
};

function mergeLogs() {
  app.data.logs.forEach((log, which) => {
    log.at.forEach((at, place) => logs.lines.push([at, which, place, log.level[place]]));
  });
  // Stable: what has no time of its own stays behind the line it belongs to.
  logs.lines.sort((a, b) => (a[0] ?? -Infinity) - (b[0] ?? -Infinity));
}

function filterLogs() {
  const { data } = app;
  const wanted = logs.wanted.toLowerCase();
  logs.shown = [];
  logs.lines.forEach(([, which, place, level], i) => {
    if (logs.off.has(which)) return;
    if (logs.least === 3 ? level !== 3 : logs.least === 2 ? level !== 2 : level < logs.least) return;
    if (wanted && !data.logs[which].text[place].toLowerCase().includes(wanted)) return;
    logs.shown.push(i);
  });
}

function logPanel(data) {
  if (!data.logs.length) return null;
  mergeLogs();
  filterLogs();
  const rows = el("div", { class: "rows" });
  const spacer = el("div", { class: "spacer" }, rows);
  const list = el("div", { class: "log", id: "log", tabindex: "0", role: "group", "aria-label": "lines of the node logs, merged by time" }, spacer);
  const note = el("span", { class: "soft", id: "log-count", role: "status" });
  const toggles = data.logs.map((log, which) => el("button", { class: "log-node", "data-log": log.name, "aria-pressed": "true",
    onclick: () => { logs.off.has(which) ? logs.off.delete(which) : logs.off.add(which); changed(); } }, log.name));
  const follow = el("button", { id: "log-follow", "aria-pressed": "true", onclick: () => { logs.follows = !logs.follows; changed(); } }, "follow the cursor");

  function changed() {
    filterLogs();
    toggles.forEach((button, which) => button.setAttribute("aria-pressed", String(!logs.off.has(which))));
    follow.setAttribute("aria-pressed", String(logs.follows));
    note.textContent = `${logs.shown.length} of ${logs.lines.length} lines`;
    lastFocus = null;
    painted = "";
    redraw("pointer");
  }

  let lastFocus = null;
  let painted = ""; // what is on the page; a pointer that moves a little changes nothing
  function paint() {
    spacer.style.height = isPrinting ? "auto" : logs.shown.length * LOG_ROW_HEIGHT + "px";
    const focus = logs.follows ? focusTime() : app.cursor;
    if (focus !== lastFocus) {
      lastFocus = focus;
      logs.current = focus === null ? -1 : lowerBound(logs.shown, focus + 1, (i) => logs.lines[i][0] ?? -Infinity) - 1;
      if (logs.jumps) {
        logs.jumps = false;
        logs.current = logs.shown.findIndex((i) => logs.lines[i][1] === logs.named[0] && logs.lines[i][2] === logs.named[1]);
      }
      if (logs.follows) list.scrollTop = Math.max(0, (logs.current + 0.5) * LOG_ROW_HEIGHT - list.clientHeight / 2);
    }
    paintRows();
  }

  function paintRows() {
    const room = Math.ceil(list.clientHeight / LOG_ROW_HEIGHT) + 2;
    let first = Math.max(0, Math.floor(list.scrollTop / LOG_ROW_HEIGHT) - 1);
    let last = Math.min(logs.shown.length, first + room + 1);
    if (isPrinting) {
      first = Math.max(0, logs.current - LOG_PRINTED_MAX / 2);
      last = Math.min(logs.shown.length, first + LOG_PRINTED_MAX);
    }
    const state = [first, last, logs.current, logs.named, isPrinting].join();
    if (state === painted) return;
    painted = state;
    rows.style.transform = isPrinting ? "" : `translateY(${first * LOG_ROW_HEIGHT}px)`;
    const made = [];
    for (let k = first; k < last; k++) made.push(logRow(k));
    if (!made.length) made.push(el("p", { class: "soft" }, "no lines match these filters"));
    rows.replaceChildren(...made);
  }

  list.addEventListener("scroll", () => { if (!isPrinting) paintRows(); });
  onDraw(paint, "pointer");
  const search = el("input", { id: "log-search", type: "search", placeholder: "search the logs", "aria-label": "search the logs",
    oninput: () => { logs.wanted = search.value; changed(); } });
  const level = el("select", { id: "log-level", "aria-label": "how loud", onchange: () => { logs.least = Number(level.value); changed(); } },
    LEVEL_CHOICES.map(([value, name]) => el("option", { value }, name)));
  logs.changed = changed;
  changed();
  return card("logs", "Node logs", el("div", { class: "row no-print" }, el("span", { class: "row", role: "group", "aria-label": "nodes" }, toggles,
    el("button", { id: "log-all", onclick: () => { logs.off.clear(); changed(); } }, "all")), level, search, follow, note), list);
}

function logRow(k) {
  const [at, which, place, level] = logs.lines[logs.shown[k]];
  const log = app.data.logs[which];
  const isNamed = logs.named !== null && logs.named[0] === which && logs.named[1] === place;
  return el("div", { class: `line l-${LEVELS[level]}${k === logs.current ? " current" : ""}${isNamed ? " named" : ""}`,
    "data-level": LEVELS[level], "data-log": log.name, title: level === 3 ? "this line has no timestamp" : log.text[place],
    onclick: () => { if (at !== null) setCursor(at); } },
    el("span", { class: "soft" }, at === null ? "" : seconds(at)), el("b", {}, log.name),
    el("i", { "aria-label": LEVELS[level] }, LEVEL_SIGN[level]), el("span", {}, log.text[place].replace(STAMP, "")));
}

/** Show the log of one node alone; of nobody, nothing changes. */
function showLogOf(node) {
  const which = app.data.logs.findIndex((log) => log.name === node);
  if (which < 0) return;
  logs.off = new Set(app.data.logs.keys());
  logs.off.delete(which);
  logs.changed();
}

/** Show the line that a finding is about. */
function showLogLine([which, place]) {
  logs.named = [which, place];
  logs.jumps = logs.follows = true;
  logs.off.delete(which);
  logs.least = 0;
  logs.wanted = "";
  document.getElementById("log-level").value = "0";
  document.getElementById("log-search").value = "";
  const at = app.data.logs[which].at[place];
  if (at !== null) setCursor(at);
  logs.changed();
  document.getElementById("logs").scrollIntoView({ block: "nearest" });
}
