// The filter: `key:k7 outcome:fail,info -node:n3 duration:>1s text`. All parts must hold; a comma
// means any of them, a minus in front means none. `table/filter.py` is the same for the terminal.

const DURATION = /^([<>]=?)(\d+\.?\d*|\.\d+)(us|µs|ms|s|min)?$/;
const UNIT_US = { us: 1, µs: 1, ms: 1e3, s: 1e6, min: 6e7 };

function filterFields() {
  const ops = app.ops;
  const equals = (text) => (i, wanted) => wanted.has(text(i));
  const outcome = (i, wanted) => wanted.has(OUTCOMES[ops.outcome[i]]) || (ops.outcome[i] === 3 && wanted.has("info"));
  return {
    key: equals((i) => opKey(i) ?? ""),
    f: equals((i) => ops.f_names[ops.f[i]]),
    outcome,
    type: outcome,
    process: equals((i) => String(ops.process[i])),
    thread: equals((i) => String(ops.thread[i])),
    node: equals((i) => opNode(i) ?? ""),
    op: (i, wanted) => wanted.has(String(ops.index[i])) || wanted.has(String(ops.ret_index[i])),
    value: (i, wanted) => holdsValue(ops.value[i], wanted) || (ops.result[i] !== null && holdsValue(ops.result[i], wanted)),
    error: (i, wanted) => ops.error[i] !== null && wanted.has(ops.error[i].split(":")[0]),
    duration: (i, wanted) => ops.took[i] >= 0 && [...wanted].some((bound) => isWithin(ops.took[i], bound)),
    kind: (i, wanted) => wanted.has("op"),
  };
}

/** Whether a duration meets a bound such as `>1.5s`. */
function isWithin(us, bound) {
  const [, sign, number, unit] = DURATION.exec(bound);
  const limit = Math.round(number * UNIT_US[unit ?? "s"]);
  return us === limit ? sign.endsWith("=") : us > limit === sign.startsWith(">");
}

/** Whether a value is one of `wanted`, or holds one: `4` is in `[3,4]`, but not in `41`. */
function holdsValue(text, wanted) {
  return wanted.has(text) || text.split(/[^\p{L}\p{N}._-]+/u).some((part) => part !== "" && wanted.has(part));
}

/** Return the tests that a row must pass, and what was not understood. */
function compile(query) {
  const ops = app.ops;
  const fields = filterFields();
  const tests = [];
  let note = "";
  for (const whole of query.match(/(?:[^\s"]|"[^"]*")+/g) || []) {
    const isNot = whole.length > 1 && whole.startsWith("-");
    const token = (isNot ? whole.slice(1) : whole).replace(/^duration(?=[<>])/, "duration:");
    const colon = token.indexOf(":");
    const name = token.slice(0, colon);
    let test;
    if (colon > 0 && Object.hasOwn(fields, name)) {
      const words = token.slice(colon + 1).match(/(?:[^,"]|"[^"]*")+/g) || [];
      const wanted = new Set(words.map((word) => word.replaceAll('"', "")));
      if (!wanted.size) continue; // still being typed
      if (name === "duration" && ![...wanted].every((bound) => DURATION.test(bound))) {
        note = "write a duration as duration:>1s or duration:<5ms";
        continue;
      }
      test = (i) => fields[name](i, wanted);
    } else {
      if (colon > 0) note = `there is no field "${name}": ${Object.keys(fields).join(", ")}; searching for it as text`;
      const text = token.replaceAll('"', "").toLowerCase();
      test = (i) =>
        `${ops.f_names[ops.f[i]]} ${ops.label[i]} ${ops.value[i]} ${ops.result[i] ?? ""} ${ops.error[i] ?? ""} ${opKey(i) ?? ""}`
          .toLowerCase().includes(text);
    }
    tests.push(isNot ? (i) => !test(i) : test);
  }
  return { tests, note };
}

function setQuery(query) {
  app.query = query;
  const { tests, note } = compile(query);
  const n = app.ops.index.length;
  app.match = null;
  app.matching = n;
  if (tests.length) {
    app.match = new Uint8Array(n);
    app.matching = 0;
    for (let i = 0; i < n; i++) app.matching += app.match[i] = tests.every((test) => test(i)) ? 1 : 0;
  }
  const box = document.getElementById("filter");
  if (box && box.value !== query) box.value = query;
  const said = document.getElementById("matching");
  if (said) said.textContent = (note ? note + ": " : "") + matchingText();
  layoutLanes();
  redraw();
}

function matchingText() {
  const n = app.ops.index.length;
  const drawn = app.data.stride > 1 ? " drawn" : "";
  return app.match === null ? `${n} operations${drawn}` : `${app.matching} of ${n} operations${drawn} match`;
}

function isMatch(row) {
  return app.match === null || app.match[row] === 1;
}

/** The query that finds one key. */
function keyQuery(key) {
  return `key:${/[\s,]/.test(key) ? `"${key}"` : key}`;
}

function filterControls() {
  const groups = { thread: "thread", process: "process" };
  if (app.ops.keys.length) groups.key = "key";
  if (app.ops.nodes.length) groups.node = "node";
  return el("div", { class: "row no-print", role: "search" },
    el("input", { id: "filter", type: "search", placeholder: "key:k7 outcome:fail,info f:cas duration:>1s -node:n3 text",
      "aria-label": "filter operations by key, f, outcome, value, process, thread, node, op, error, duration or text",
      spellcheck: "false", autocomplete: "off", oninput: (event) => setQuery(event.target.value),
      onkeydown: (event) => { if (event.key === "Escape") document.getElementById("strips").focus(); } }),
    el("span", { class: "row", role: "group", "aria-label": "lanes" },
      Object.entries(groups).map(([group, name]) => el("button", { id: `group-${group}`, class: "group", "data-group": group,
        "aria-pressed": String(group === app.group), onclick: () => setGroup(group) }, `by ${name}`))),
    el("button", { id: "whole", class: "apart", onclick: () => { app.anomaly = -1; markAnomaly(null); setQuery(""); showWholeRun(); } }, "whole run"),
    app.data.anomalies.length ? el("button", { id: "to-anomaly", onclick: () => focusAnomaly(Math.max(0, app.anomaly)) }, "anomaly") : null,
    el("span", { class: "soft", id: "matching", role: "status" }, matchingText()));
}

function setGroup(group) {
  if (!document.getElementById(`group-${group}`)) return;
  app.group = group;
  for (const button of document.querySelectorAll("button.group"))
    button.setAttribute("aria-pressed", String(button.dataset.group === group));
  layoutLanes();
  redraw();
}
