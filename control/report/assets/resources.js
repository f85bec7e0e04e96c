// What the nodes used: a strip for each resource, with a line for each node.

const RESOURCES = [
  { column: "memory_bytes", name: "memory", text: bytesText },
  { column: "cpu_percent", name: "CPU", text: (value) => `${value} %` },
  { column: "open_files", name: "open files", text: String },
  { column: "data_bytes", name: "data size", text: bytesText },
];

function bytesText(bytes) {
  const power = Math.min(3, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${(bytes / 1024 ** power).toFixed(power ? 1 : 0)} ${["B", "KiB", "MiB", "GiB"][power]}`;
}

/** The resources with enough samples for a line. */
function sampledResources() {
  const hasLine = (values) => values.filter((value) => value !== null).length > 1;
  return (sampledResources.known ??= RESOURCES.filter(({ column }) => app.data.resources.some((node) => hasLine(node[column]))));
}

function nodeShade(node) {
  return (Math.max(0, app.data.nodes.indexOf(node)) % 5) + 1;
}

function paintResource({ column, name, text }, ctx, width, height) {
  const { resources } = app.data;
  const peak = resources.reduce((most, node) => node[column].reduce((a, b) => Math.max(a, b), most), 1);
  const x = scale(width);
  const y = (value) => height - 3 - (value / peak) * (height - 9);
  paintGrid(ctx, width, height);
  paintBands(ctx, width, height);
  gutterValue(ctx, text(peak), 9);
  gutterText(ctx, name, height / 2 + 2, theme.ink);
  gutterValue(ctx, "0", height - 7);
  clipToPlot(ctx, width, height);
  ctx.lineWidth = 1.4;
  for (const { node, at, [column]: values } of resources) {
    const first = Math.max(0, lowerBound(at, app.view.from) - 1);
    const last = Math.min(at.length - 1, lowerBound(at, app.view.to));
    ctx.strokeStyle = theme["node-" + nodeShade(node)];
    ctx.beginPath();
    for (let i = first; i <= last; i++) {
      if (values[i] === null) continue;
      if (i === first || values[i - 1] === null) ctx.moveTo(x(at[i]) - 2, y(values[i]));
      ctx.lineTo(x(at[i]), y(values[i]));
    }
    ctx.stroke();
  }
  ctx.restore();
}

/** The latest sample of each node at a moment, as facts for the readout. */
function resourceFacts(at) {
  return sampledResources().map(({ column, name, text }) => [name, app.data.resources.map((node) => {
    const value = node[column][lowerBound(node.at, at + 1) - 1] ?? null;
    return `${node.node} ${value === null ? "–" : text(value)}`;
  }).join(", ")]);
}

function nodesLegend() {
  if (!sampledResources().length) return null;
  return el("div", { class: "row soft legend", id: "node-colors" }, el("span", {}, "nodes"), app.data.resources.map(({ node }) =>
    el("span", {}, el("b", { class: "node-" + nodeShade(node), "aria-hidden": "true" }, "━ "), node)));
}
