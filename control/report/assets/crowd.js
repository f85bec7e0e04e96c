// Very many operations in a row of a lane, seen from afar: not one by one, but what looks there are
// in each of a few thousand parts of the run. So the whole of a long run is drawn as fast as a part.

const CROWD_LEAST = 2000;
const CROWD_PARTS = 8192;

/** By number of the function: whether it only looks, as reads and watches do. */
function readsByFunction(ops) {
  return ops.f_names.map((f) => ["read", "watch", "poll"].includes(f));
}

/** How an operation looks when it is thinner than a pixel, as one of sixteen bits. */
function look(i, reads) {
  return 1 << (app.ops.outcome[i] * 4 + (isMatch(i) ? 2 : 0) + (reads[app.ops.f[i]] ? 1 : 0));
}

/** The looks in each part of the run, and the operations that last longer than a part. */
function crowdOf(list) {
  if (list.length < CROWD_LEAST) return null;
  const ops = app.ops;
  const reads = readsByFunction(ops);
  const span = fullSpan() / CROWD_PARTS;
  const parts = new Uint16Array(CROWD_PARTS);
  const slow = [];
  for (const i of list) {
    parts[Math.min(CROWD_PARTS - 1, Math.floor(ops.call[i] / span))] |= look(i, reads);
    if (ops.took[i] < 0 || ops.took[i] >= span) slow.push(i);
  }
  return { span, parts, slow };
}

function fromAfar({ span, parts }, x) {
  const looks = new Looks();
  const { from, to } = app.view;
  const last = Math.min(CROWD_PARTS, Math.ceil(to / span));
  for (let part = Math.floor(from / span); part < last; part++)
    if (parts[part]) looks.add(x(part * span), parts[part]);
  return looks;
}

/** Where which looks are; one of each look stands for all that share a pixel. */
class Looks {
  constructor() {
    this.places = new Map(); // look -> rising x
    this.pixel = -1;
    this.seen = 0;
  }

  add(left, looks) {
    const pixel = Math.round(left);
    if (pixel !== this.pixel) { this.pixel = pixel; this.seen = 0; }
    for (let fresh = looks & ~this.seen; fresh; fresh &= fresh - 1) {
      const one = fresh & -fresh;
      if (!this.places.has(one)) this.places.set(one, []);
      this.places.get(one).push(left);
    }
    this.seen |= looks;
  }
}

/** Operations thinner than a pixel, all of one look at a time. */
function paintThin(ctx, thin, y, height) {
  for (const [look, places] of [...thin.places].sort((a, b) => a[0] - b[0])) {
    const bit = Math.log2(look);
    const outcome = bit >> 2;
    ctx.globalAlpha = bit & 2 ? 1 : 0.16;
    ctx.fillStyle = outcome === 0 ? (bit & 1 ? theme["ok-read"] : theme.ok) : outcome === 1 ? theme.fail : theme.info;
    const [top, tall] = outcome === 1 ? [y + height / 2, height / 2] : [y, height];
    // Neighbours that touch are one rectangle: of many thousand operations few are left.
    for (let i = 0; i < places.length;) {
      const left = places[i];
      let right = left + 1.5;
      for (i++; i < places.length && places[i] <= right; i++) right = places[i] + 1.5;
      ctx.fillRect(left, top, right - left, tall);
    }
  }
  ctx.globalAlpha = 1;
}
