// Node by node: role as a band with its letter and term, commit and applied index as steps,
// restarts and snapshots as marks. On top, who led; two leaders at a time are flagged.

const FLAG_HEIGHT = 8;
const BAND_HEIGHT = 14;
const SIGNS_MAX = 40; // in one row of a zoomed-out view; more would hide the roles
const ROLE_LETTER = { leader: "L", follower: "F", candidate: "C", "pre-candidate": "P" };
const ROLE_ORDER = ["follower", "pre-candidate", "candidate", "leader"];

function leadersHeight() {
  return FLAG_HEIGHT + (app.data.clashes.length ? 2 : 1) * (BAND_HEIGHT + 1) + 3;
}

/** The Raft groups. Each has a lane of leaders above its tracks. The only group of a store has no name. */
function raftGroups() {
  return [...new Set(app.data.tracks.map((track) => track.group))];
}

function trackName(track) {
  return track.group == null ? track.node : `${track.node} in ${track.group}`;
}

/** Where the track with this number begins. */
function trackTop(i) {
  return (raftGroups().indexOf(app.data.tracks[i].group) + 1) * leadersHeight() + i * trackHeight();
}

function hasIndexes() {
  return app.data.tracks.some((track) => track.at.length);
}

function trackHeight() {
  return BAND_HEIGHT + (hasIndexes() ? 24 : 6);
}

function tracksHeight() {
  return raftGroups().length * leadersHeight() + app.data.tracks.length * trackHeight();
}

function withTerm(words, term, name = "") {
  return term < 0 ? words : `${words} ${name}${term}`;
}

function tracksLabel() {
  const { tracks, reigns, clashes } = app.data;
  const broken = clashes.filter((clash) => clash.is_one_term).length;
  return `roles, terms and indexes of ${tracks.map(trackName).join(", ")}: ${reigns.length} leaderships, ` +
    `${clashes.length} overlaps between leaders, ${broken} of them in the same term`;
}

function paintTracks(ctx, width, height) {
  paintGrid(ctx, width, height);
  paintBands(ctx, width, height);
  for (const group of raftGroups()) {
    ctx.save();
    ctx.translate(0, trackTop(app.data.tracks.findIndex((track) => track.group === group)) - leadersHeight());
    paintLeaders(ctx, width, group);
    ctx.restore();
  }
  const reaches = new Map(raftGroups().map((group) => [group, indexReach(group)]));
  app.data.tracks.forEach((track, i) => {
    const y = trackTop(i), reach = reaches.get(track.group);
    ctx.fillStyle = theme.line;
    ctx.fillRect(0, y, width, 0.5);
    gutterText(ctx, track.node, y + 3 + BAND_HEIGHT / 2, theme.ink, 52);
    const role = roleAt(track, focusTime());
    if (role) gutterValue(ctx, withTerm(roleLetter(role.role), role.term), y + 3 + BAND_HEIGHT / 2);
    clipToPlot(ctx, width, height);
    paintRoles(ctx, width, track, y + 3);
    paintIndexes(ctx, width, track, y + BAND_HEIGHT + 6, trackHeight() - BAND_HEIGHT - 9, reach);
    paintMarks(ctx, width, track, y);
    ctx.restore();
    if (reach) gutterValue(ctx, indexText(track, focusTime()), y + trackHeight() - 9);
  });
}

function roleLetter(role) {
  return ROLE_LETTER[role] ?? role.slice(0, 1).toUpperCase();
}

function roleAt(track, at) {
  return track.roles.findLast((role) => role.start <= at && at <= role.end);
}

function indexPlace(track, at) {
  return lowerBound(track.at, at + 1) - 1;
}

function indexText(track, at) {
  const place = indexPlace(track, at);
  if (place < 0 || track.commit[place] < 0) return "–";
  const [commit, applied] = [track.commit[place], track.applied[place]];
  return commit === applied ? String(commit) : `${commit}/${applied}`;
}

/** What a node is at a moment, in words; nothing of one that was only not named as leader. */
function trackText(track, at) {
  const role = roleAt(track, at);
  if (!role && track.is_asked) return null;
  return `${trackName(track)} ${role ? withTerm(role.role, role.term) : "down"}${track.at.length ? ` @${indexText(track, at)}` : ""}`;
}

function areCrowded(moments) {
  return isZoomedOut() && moments.filter((at) => app.view.from <= at && at <= app.view.to).length > SIGNS_MAX;
}

function paintLeaders(ctx, width, group) {
  const x = scale(width);
  const room = new Room();
  const [reigns, clashes] = [app.data.reigns, app.data.clashes].map((all) => all.filter((each) => each.group === group));
  gutterText(ctx, group ?? "leader", leadersHeight() / 2, theme.ink);
  clipToPlot(ctx, width, leadersHeight());
  let upperEnd = -Infinity;
  for (const reign of reigns) {
    // One who begins to lead while another still does stands below it.
    const isUpper = reign.start >= upperEnd;
    if (isUpper) upperEnd = reign.end;
    const left = x(reign.start), right = x(reign.end);
    if (right < GUTTER || left > width) continue;
    const top = FLAG_HEIGHT + (isUpper ? 0 : BAND_HEIGHT + 1);
    const start = Math.max(left, GUTTER) + 5;
    const words = fit(ctx, withTerm(reign.node, reign.term, "term "), Math.min(right, width) - start - 3);
    ctx.fillStyle = isZoomedOut() ? theme["node-" + nodeShade(reign.node)] : theme.leader;
    ctx.fillRect(left, top, Math.max(2, right - left - 1), BAND_HEIGHT);
    ctx.fillStyle = theme["leader-ink"];
    ctx.textAlign = "left";
    if (room.take(start, top + BAND_HEIGHT / 2, ctx.measureText(words).width, BAND_HEIGHT)) ctx.fillText(words, start, top + BAND_HEIGHT / 2 + 0.5);
  }
  const isCrowded = areCrowded(clashes.map((clash) => clash.start));
  for (const clash of clashes) {
    const left = x(clash.start), right = Math.max(left + 3, x(clash.end));
    if (right < GUTTER || left > width) continue;
    ctx.fillStyle = clash.is_one_term ? theme.mark : theme.info;
    ctx.fillRect(left, 1, right - left, 2);
    if (isCrowded && !clash.is_one_term) continue;
    const middle = (Math.max(left, GUTTER) + Math.min(right, width)) / 2;
    ctx.beginPath(); ctx.moveTo(middle - 6, 1); ctx.lineTo(middle + 6, 1); ctx.lineTo(middle, FLAG_HEIGHT); ctx.fill();
    const words = clash.is_one_term ? "two leaders in one term" : "two leaders";
    const size = ctx.measureText(words).width + 6;
    const start = Math.min(right, width) - size - 3; // the name of the leader stands at the other end
    if (start < Math.max(left, GUTTER) || !room.take(start, FLAG_HEIGHT + BAND_HEIGHT / 2, size, BAND_HEIGHT)) continue;
    ctx.fillRect(start, FLAG_HEIGHT, size, BAND_HEIGHT);
    ctx.fillStyle = theme.card;
    ctx.textAlign = "left";
    ctx.fillText(words, start + 3, FLAG_HEIGHT + BAND_HEIGHT / 2 + 0.5);
  }
  ctx.restore();
}

function paintRoles(ctx, width, track, y) {
  const { from, to } = app.view;
  const x = scale(width);
  const isCrowded = areCrowded(track.roles.map((role) => role.start));
  // What is rare lies on top: a candidacy of a millisecond is seen, unless there are very many.
  for (const wanted of [...ROLE_ORDER, null]) {
    for (const role of track.roles) {
      if (wanted ? role.role !== wanted : ROLE_ORDER.includes(role.role)) continue;
      if (role.end < from || role.start > to) continue;
      const left = Math.max(x(role.start), GUTTER - 2);
      const size = Math.max(1.5, Math.min(x(role.end), width + 2) - left);
      if (isCrowded && size < 2 && role.role.endsWith("candidate")) continue;
      paintRole(ctx, role, left, y, size, size > 14 ? indentPastMarks(track, x, Math.max(left, GUTTER)) : 0);
    }
  }
}

/** How far the words of a role move to the right, so that no start or stop is marked on them. */
function indentPastMarks(track, x, left) {
  let indent = 0;
  for (const mark of track.marks) {
    const at = x(mark.at) - left;
    if (["boot", "stop", "fatal"].includes(mark.kind) && at > indent - 4 && at < indent + 50) indent = at + 5;
  }
  return indent;
}

function paintRole(ctx, role, left, y, size, indent) {
  let ink = theme.candidate;
  if (role.role === "leader") {
    ctx.fillStyle = theme.leader;
    ctx.fillRect(left, y, size, BAND_HEIGHT);
    ink = theme["leader-ink"];
  } else if (role.role === "follower") {
    ctx.fillStyle = theme.follower;
    ctx.fillRect(left, y + 2, size, BAND_HEIGHT - 4);
    ink = theme["follower-ink"];
  } else if (role.role === "candidate") {
    ctx.fillStyle = theme.candidateHatch;
    ctx.fillRect(left, y, size, BAND_HEIGHT);
    ctx.fillStyle = theme.candidate;
    ctx.fillRect(left, y, 1.5, BAND_HEIGHT);
  } else {
    ctx.strokeStyle = theme.candidate;
    ctx.setLineDash([4, 2]);
    if (size > 4) ctx.strokeRect(left + 0.5, y + 1.5, size - 1, BAND_HEIGHT - 3);
    else { ctx.fillStyle = theme.candidate; ctx.fillRect(left, y + 3, size, BAND_HEIGHT - 6); }
    ctx.setLineDash([]);
  }
  ctx.fillStyle = theme.line;
  if (size > 3) ctx.fillRect(left + size - 0.5, y, 1, BAND_HEIGHT);
  const words = withTerm(roleLetter(role.role), role.term);
  if (size < words.length * CHAR_WIDTH + 8 + indent) return;
  ctx.textAlign = "left";
  if (role.role === "candidate") {
    ctx.fillStyle = theme.card;
    ctx.fillRect(left + 3, y + 1, words.length * CHAR_WIDTH + 3, BAND_HEIGHT - 2);
  }
  ctx.fillStyle = ink;
  ctx.fillText(words, Math.max(left, GUTTER) + 5 + indent, y + BAND_HEIGHT / 2 + 0.5);
}

/** The lowest and highest index that can be seen: one scale for all nodes of a group, so that lag shows. */
function indexReach(group) {
  const { from, to } = app.view;
  let low = Infinity, high = -Infinity;
  for (const track of app.data.tracks.filter((each) => each.group === group)) {
    const last = lowerBound(track.at, to + 1);
    for (let i = Math.max(0, indexPlace(track, from)); i < last; i++) {
      if (track.applied[i] < 0) continue;
      low = Math.min(low, track.applied[i]);
      high = Math.max(high, track.commit[i]);
    }
  }
  return high < 0 ? null : { low, high: Math.max(high, low + 1) };
}

function paintIndexes(ctx, width, track, top, height, reach) {
  if (!reach) return;
  const x = scale(width);
  const y = (index) => top + height - ((Math.max(index, reach.low) - reach.low) / (reach.high - reach.low)) * height;
  for (const [indexes, color, dash] of [[track.applied, theme.soft, [2, 2]], [track.commit, theme.accent, []]]) {
    ctx.strokeStyle = color;
    ctx.lineWidth = 1.4;
    ctx.setLineDash(dash);
    ctx.beginPath();
    let isDown = false;
    for (let i = Math.max(0, indexPlace(track, app.view.from)); i < track.at.length; i++) {
      const at = x(track.at[i]);
      if (indexes[i] < 0) {
        if (isDown) ctx.lineTo(at, y(indexes[i - 1]));
        isDown = false;
      } else {
        if (isDown) ctx.lineTo(at, y(indexes[i - 1]));
        isDown ? ctx.lineTo(at, y(indexes[i])) : ctx.moveTo(at, y(indexes[i]));
        isDown = true;
      }
      if (at > width) break;
    }
    if (isDown && indexes.length) {
      const last = track.roles.at(-1)?.end ?? app.data.end;
      if (x(track.at.at(-1)) <= width) ctx.lineTo(x(Math.max(last, track.at.at(-1))), y(indexes.at(-1)));
    }
    ctx.stroke();
  }
  ctx.setLineDash([]);
  ctx.lineWidth = 1;
}

const MARK_WORDS = { boot: "started", stop: "stopped", fatal: "failed", snapshot: "wrote a snapshot", installed: "received a snapshot" };

function paintMarks(ctx, width, track, y) {
  const x = scale(width);
  const isCrowded = areCrowded(track.marks.map((mark) => mark.at));
  for (const mark of track.marks) {
    if (isCrowded && mark.kind !== "fatal") continue;
    const at = x(mark.at);
    if (at < GUTTER - 6 || at > width + 6) continue;
    ctx.fillStyle = ctx.strokeStyle = mark.kind === "fatal" ? theme.mark : theme.ink;
    const middle = y + 3 + BAND_HEIGHT / 2;
    ctx.lineWidth = 1.6;
    ctx.beginPath();
    if (mark.kind === "boot") { ctx.moveTo(at, middle - 5); ctx.lineTo(at + 7, middle); ctx.lineTo(at, middle + 5); ctx.fill(); }
    else if (mark.kind === "stop") ctx.fillRect(at - 3.5, middle - 3.5, 7, 7);
    else if (mark.kind === "fatal") { ctx.moveTo(at - 4, middle - 4); ctx.lineTo(at + 4, middle + 4); ctx.moveTo(at + 4, middle - 4); ctx.lineTo(at - 4, middle + 4); ctx.stroke(); }
    else {
      const low = y + BAND_HEIGHT + 13;
      ctx.moveTo(at, low - 5); ctx.lineTo(at + 5, low); ctx.lineTo(at, low + 5); ctx.lineTo(at - 5, low); ctx.closePath();
      mark.kind === "snapshot" ? ctx.fill() : ctx.stroke();
    }
    ctx.lineWidth = 1;
  }
}

/** The node whose track lies at this height. */
function trackAt(y) {
  return app.data.tracks.find((_, i) => trackTop(i) <= y && y < trackTop(i) + trackHeight());
}

function tracksLegend() {
  const item = (name, text) => el("span", {}, el("i", { class: `glyph g-${name}`, "aria-hidden": "true" }), text);
  const sign = (glyph, text) => el("span", {}, el("b", { "aria-hidden": "true" }, glyph), " ", text);
  if (app.data.tracks[0].is_asked) return [item("leader", "L leader (polled, so changes appear slightly late)"), sign("▼", "two leaders")];
  return [item("leader", "L leader"), item("follower", "F follower"), item("candidate", "C candidate"), item("pre-candidate", "P pre-candidate"),
    item("commit", "commit index"), item("applied", "applied index"), sign("▶", "started"), sign("■", "stopped"), sign("✕", "failed"),
    sign("◆", "snapshot written"), sign("◇", "snapshot received"), sign("▼", "two leaders")];
}
