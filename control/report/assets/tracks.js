// Raft, node by node: role as a band with its letter and term, commit and applied index as steps,
// restarts and snapshots as marks. On top, who led; two leaders at a time are flagged.

const LEADERS_HEIGHT = 24;
const TRACK_HEIGHT = 38;
const BAND_HEIGHT = 14;
const ROLE_LETTER = { leader: "L", follower: "F", candidate: "C", "pre-candidate": "P" };
const ROLE_ORDER = ["follower", "pre-candidate", "candidate", "leader"];

function tracksHeight() {
  return LEADERS_HEIGHT + app.data.tracks.length * TRACK_HEIGHT;
}

function tracksLabel() {
  const { tracks, reigns, clashes } = app.data;
  const broken = clashes.filter((clash) => clash.is_one_term).length;
  return `Raft roles, terms and indexes of ${tracks.map((track) => track.node).join(", ")}: ${reigns.length} times a node led, ` +
    `${clashes.length} times two did, ${broken} times in one term`;
}

function paintTracks(ctx, width, height) {
  paintGrid(ctx, width, height);
  paintBands(ctx, width, height);
  paintLeaders(ctx, width, height);
  const reach = indexReach();
  app.data.tracks.forEach((track, i) => {
    const y = LEADERS_HEIGHT + i * TRACK_HEIGHT;
    ctx.fillStyle = theme.line;
    ctx.fillRect(0, y, width, 0.5);
    gutterText(ctx, track.node, y + 3 + BAND_HEIGHT / 2, theme.ink, 52);
    const role = roleAt(track, focusTime());
    if (role) gutterValue(ctx, `${roleLetter(role.role)} ${role.term}`, y + 3 + BAND_HEIGHT / 2);
    clipToPlot(ctx, width, height);
    paintRoles(ctx, width, track, y + 3);
    paintIndexes(ctx, width, track, y + BAND_HEIGHT + 6, TRACK_HEIGHT - BAND_HEIGHT - 9, reach);
    paintMarks(ctx, width, track, y);
    ctx.restore();
    if (reach) gutterValue(ctx, indexText(track, focusTime()), y + TRACK_HEIGHT - 9);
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

function paintLeaders(ctx, width, height) {
  const x = scale(width);
  gutterText(ctx, "leader", LEADERS_HEIGHT / 2, theme.ink);
  clipToPlot(ctx, width, height);
  app.data.reigns.forEach((reign) => {
    const left = x(reign.start), right = x(reign.end);
    if (right < GUTTER || left > width) return;
    // Terms alternate between two heights, so that one who leads too long overlaps nobody.
    const top = reign.term % 2 ? 3 : 8;
    ctx.fillStyle = theme.leader;
    ctx.globalAlpha = 0.85;
    ctx.fillRect(left, top, Math.max(2, right - left), BAND_HEIGHT);
    ctx.globalAlpha = 1;
    const start = Math.max(left, GUTTER) + 5;
    ctx.fillStyle = theme["leader-ink"];
    ctx.textAlign = "left";
    ctx.fillText(fit(ctx, `${reign.node} term ${reign.term}`, Math.min(right, width) - start - 3), start, top + BAND_HEIGHT / 2 + 0.5);
  });
  for (const clash of app.data.clashes) {
    const left = x(clash.start), right = Math.max(left + 3, x(clash.end));
    if (right < GUTTER || left > width) continue;
    ctx.fillStyle = ctx.strokeStyle = clash.is_one_term ? theme.mark : theme.info;
    ctx.lineWidth = 1.5;
    ctx.strokeRect(left, 1, right - left, LEADERS_HEIGHT - 2);
    ctx.lineWidth = 1;
    const middle = (Math.max(left, GUTTER) + Math.min(right, width)) / 2;
    ctx.beginPath(); ctx.moveTo(middle - 6, 0); ctx.lineTo(middle + 6, 0); ctx.lineTo(middle, 9); ctx.fill();
    if (right - left > 230) {
      ctx.font = FONT_SMALL;
      const words = clash.is_one_term ? "two leaders in one term" : "two leaders";
      const size = ctx.measureText(words).width;
      const end = Math.min(right, width) - 3; // the name of the leader stands at the other end
      ctx.fillStyle = theme.card;
      ctx.fillRect(end - size - 4, 5, size + 5, 13);
      ctx.fillStyle = clash.is_one_term ? theme.mark : theme.info;
      ctx.textAlign = "right";
      ctx.fillText(words, end - 1, 12);
      ctx.font = FONT;
    }
  }
  ctx.restore();
}

function paintRoles(ctx, width, track, y) {
  const { from, to } = app.view;
  const x = scale(width);
  // What is rare lies on top: a candidacy of a millisecond is seen at any zoom.
  for (const wanted of [...ROLE_ORDER, null]) {
    for (const role of track.roles) {
      if (wanted ? role.role !== wanted : ROLE_ORDER.includes(role.role)) continue;
      if (role.end < from || role.start > to) continue;
      const left = Math.max(x(role.start), GUTTER - 2);
      const size = Math.max(1.5, Math.min(x(role.end), width + 2) - left);
      // Where it has just begun, the mark of that stands before the words.
      const isMarked = size > 40 && track.marks.some((mark) => mark.kind === "boot" && Math.abs(x(mark.at) - left) < 9);
      paintRole(ctx, role, left, y, size, isMarked ? 9 : 0);
    }
  }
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
  const words = `${roleLetter(role.role)} ${role.term}`;
  if (size < words.length * CHAR_WIDTH + 8 + indent) return;
  ctx.textAlign = "left";
  if (role.role === "candidate") {
    ctx.fillStyle = theme.card;
    ctx.fillRect(left + 3, y + 1, words.length * CHAR_WIDTH + 3, BAND_HEIGHT - 2);
  }
  ctx.fillStyle = ink;
  ctx.fillText(words, Math.max(left, GUTTER) + 5 + indent, y + BAND_HEIGHT / 2 + 0.5);
}

/** The lowest and highest index that can be seen: one scale for all nodes, so that lag shows. */
function indexReach() {
  const { from, to } = app.view;
  let low = Infinity, high = -Infinity;
  for (const track of app.data.tracks) {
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

const MARK_WORDS = { boot: "began", stop: "stopped", fatal: "failed", snapshot: "wrote a snapshot", installed: "was sent a snapshot" };

function paintMarks(ctx, width, track, y) {
  const x = scale(width);
  for (const mark of track.marks) {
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
  return app.data.tracks[Math.floor((y - LEADERS_HEIGHT) / TRACK_HEIGHT)];
}

function tracksLegend() {
  const item = (name, text) => el("span", {}, el("i", { class: `glyph g-${name}`, "aria-hidden": "true" }), text);
  const sign = (glyph, text) => el("span", {}, el("b", { "aria-hidden": "true" }, glyph), " ", text);
  return [item("leader", "L leader"), item("follower", "F follower"), item("candidate", "C candidate"), item("pre-candidate", "P pre-candidate"),
    item("commit", "commit index"), item("applied", "applied index"), sign("▶", "began"), sign("■", "stopped"), sign("✕", "failed"),
    sign("◆", "snapshot written"), sign("◇", "snapshot received"), sign("▼", "two leaders")];
}
