// The data as the page carries it, unpacked: `packing.py` backwards. Behind a line of JSON come the
// columns of numbers, each as all its lowest bytes, then all its next ones.

async function unpack(base64) {
  const packed = Uint8Array.from(atob(base64), (c) => c.charCodeAt(0));
  const stream = new Blob([packed]).stream().pipeThrough(new DecompressionStream("gzip"));
  const bytes = new Uint8Array(await new Response(stream).arrayBuffer());
  const end = bytes.indexOf(10);
  const data = JSON.parse(new TextDecoder().decode(bytes.subarray(0, end)));
  const { ops } = data;
  const n = ops.count;
  let at = end + 1;
  for (const [name, width] of ops.widths) {
    const column = (ops[name] = new Float64Array(n));
    for (let plane = 0; plane < width; plane++, at += n) {
      const weight = 256 ** plane;
      for (let i = 0; i < n; i++) column[i] += bytes[at + i] * weight;
    }
  }
  restore(ops, data.concurrency);
  return data;
}

function unzigzag(value) {
  return value % 2 ? -(value + 1) / 2 : value / 2;
}

/** Columns that were told by what came before, and labels that follow from the values. */
function restore(ops, concurrency) {
  const rounds = [], nodes = [];
  let index = 0;
  ops.label = new Array(ops.count);
  for (let i = 0; i < ops.count; i++) {
    const thread = ops.thread[i];
    index += unzigzag(ops.index[i]);
    ops.index[i] = index;
    ops.ret_index[i] = ops.ret_index[i] ? index + unzigzag(ops.ret_index[i] - 1) : -1;
    ops.call_delta[i] = unzigzag(ops.call_delta[i]);
    ops.took[i] -= 1;
    ops.key[i] -= 1;
    rounds[thread] = (rounds[thread] ?? 0) + unzigzag(ops.process[i]);
    ops.process[i] = thread + concurrency * rounds[thread];
    if (ops.node[i]) nodes[thread] = ops.node[i] - 2;
    ops.node[i] = nodes[thread];
    ops.label[i] = ops.labels[i] ?? plainLabel(ops, i);
  }
}

function plainLabel(ops, i) {
  const f = ops.f_names[ops.f[i]], value = ops.value[i], result = ops.result[i];
  const word = Object.hasOwn(ops.short_names, f) ? ops.short_names[f] : f;
  const pair = f === "cas" && /^\[([^[\],"]+),([^[\],"]+)\]$/.exec(value);
  if (pair) return `${word} ${pair[1]}→${pair[2]}`;
  const asked = value === "null" ? "" : " " + value;
  if (ops.outcome[i] === 0 && (f === "read" || result !== null)) return `${word}${f === "read" ? "" : asked}→${result ?? value}`;
  return word + asked;
}
