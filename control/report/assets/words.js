// The pictures of the timeline as tables: for those who cannot see them, and to copy from. A table
// is made when it is opened, and follows the view as long as it is open.

const TABLE_ROWS_MAX = 300;

function wordsPanel(data) {
  return el("div", { class: "tables", id: "tables" },
    follower("table-ops", "Operations in view, as a table", opsInView),
    data.tracks.length ? follower("table-raft", "Roles and node events in view, as a table", rolesInView) : null,
    follower("table-seconds", "Statistics for each second in view, as a table", secondsInView));
}

function follower(id, title, make) {
  const body = el("div", {});
  const box = el("details", { id, class: "no-print" }, el("summary", {}, title), body);
  let painted = "";
  const paint = () => {
    const state = `${app.view.from} ${app.view.to} ${app.query}`;
    if (!box.open || state === painted) return;
    painted = state;
    body.replaceChildren(...[make()].flat());
  };
  box.addEventListener("toggle", paint);
  onDraw(paint);
  return box;
}

function cutNote(shown, all, what) {
  return el("p", { class: "soft" }, shown < all ? `the first ${shown} of ${all} ${what}: zoom in or filter` : `${all} ${what}`);
}

function opsInView() {
  const { from, to } = app.view;
  const rows = [];
  for (let i = 0; i < app.ops.call.length && app.ops.call[i] <= to; i++)
    if (isMatch(i) && Math.min(app.ops.ret[i], app.data.end) >= from) rows.push(i);
  const shown = rows.slice(0, TABLE_ROWS_MAX);
  return [cutNote(shown.length, rows.length, "operations"), opTable(shown, () => "")];
}

function rolesInView() {
  const { from, to } = app.view;
  const rows = [];
  const add = (node, what, term, start, end, more) => {
    if (end >= from && start <= to) rows.push([start, [node, what, term, right(seconds(start)), right(end === start ? "" : seconds(end)), more]]);
  };
  for (const track of app.data.tracks) {
    for (const role of track.roles) add(trackName(track), role.role, right(role.term < 0 ? "" : role.term), role.start, role.end, "");
    for (const mark of track.marks) add(track.node, MARK_WORDS[mark.kind], "", mark.at, mark.at, mark.text);
  }
  for (const clash of app.data.clashes)
    add(clash.nodes.join(", "), clash.is_one_term ? "two leaders in one term" : "two leaders", clash.terms.filter((term) => term >= 0).join(", "), clash.start, clash.end, "");
  rows.sort((a, b) => a[0] - b[0]);
  const shown = rows.slice(0, TABLE_ROWS_MAX);
  return [cutNote(shown.length, rows.length, "lines"), table(["node", "what", "#term", "#from", "#to", ""],
    shown.map(([, cells]) => el("tr", {}, cells.map((cell) => (cell instanceof Node ? cell : el("td", {}, cell))))))];
}

function secondsInView() {
  const { bucket, invoked, ok, share, p50, p95, p99 } = app.data.seconds;
  const first = Math.max(0, Math.floor(app.view.from / bucket));
  const last = Math.min(share.length, Math.ceil(app.view.to / bucket));
  const rows = [];
  for (let i = first; i < last; i++)
    rows.push(el("tr", {}, [seconds(i * bucket, 0), invoked[i], ok[i], percent(share[i]), duration(p50[i]), duration(p95[i]), duration(p99[i])].map(right)));
  const shown = rows.slice(0, TABLE_ROWS_MAX);
  return [cutNote(shown.length, rows.length, "rows"), table(["#from", "#invoked", "#ok", "#share", "#p50", "#p95", "#p99"], shown)];
}
