// The first card: the verdict, its cause and a picture of the finding. Commands, hashes and file
// lists are folded, so that the timeline begins on the same screen.

const HEADLINE_FACTS = ["operations", "faults", "faults injected", "environment", "ended"];

function headerPanel(data) {
  const state = data.goes_on ? "running" : data.verdict;
  const other = () => setTheme(document.documentElement.dataset.theme === "dark" ? "light" : "dark");
  const list = (id, lines) => (lines.length ? el("ul", { class: "notices", id }, lines.map((line) => el("li", {}, line))) : null);
  return el("section", { class: `card v-${state ?? "none"}`, id: "top", "aria-label": "result" },
    el("div", { class: "row" },
      chip(state, true), el("h1", {}, data.title),
      el("span", { class: "soft mono" }, data.seed === null ? "" : `seed ${data.seed}`),
      checkerLinks(data),
      el("button", { class: "no-print", id: "theme", onclick: other, "aria-label": "switch between light and dark" }, "◐")),
    el("p", { class: "cause" }, data.cause),
    data.cause_details.length ? el("pre", { id: "details" }, data.cause_details.join("\n")) : null,
    data.hint ? el("p", { id: "hint" }, el("b", {}, "Hint:"), " ", data.hint) : null,
    findingPanel(data),
    list("errors", data.errors.slice(data.verdict === "error" ? 1 : 0).map((error) => "error: " + error)),
    list("survived", data.survived), list("notices", data.notices),
    runDetails(data));
}

/** One line about the run, which unfolds to its commands and all other facts. */
function runDetails(data) {
  const facts = (list) => el("dl", { class: "facts" }, list.map(([name, value]) => el("div", {}, el("dt", {}, name), el("dd", {}, value))));
  const isHeadline = ([name]) => HEADLINE_FACTS.includes(name);
  return el("div", { id: "about" },
    facts(data.facts.filter(isHeadline)),
    el("details", { id: "run-details" }, el("summary", {}, "Commands and run details"),
      commandPanel(data), facts(data.facts.filter((fact) => !isHeadline(fact)))));
}

/** What shows the cause. Its parts stand side by side, and none is higher than the picture may be. */
function findingPanel(data) {
  return el("div", { id: "finding" },
    data.anomalies.length ? anomalyPicture(data.anomalies[0]) : null, evidencePanel(data));
}

/** The checkers that are not valid by name, the others by number; each leads to their card. */
function checkerLinks(data) {
  const link = (verdict, words, id) => el("button", { class: `chip v-${verdict}`, title: "show the checkers' results", onclick: () => {
    const target = document.getElementById(id) ?? document.getElementById("verdicts");
    if (target.tagName === "DETAILS") target.open = true;
    target.scrollIntoView({ block: "center" });
  } }, `${VERDICT_SIGN[verdict]} ${words}`);
  const fine = data.checkers.filter((checker) => checker.verdict === "valid").length;
  // A violation is proved even if the run ended before other checks could decide.
  const unnamed = data.verdict === "invalid" ? ["valid", "unknown"] : ["valid"];
  return el("span", { class: "row side", id: "checker-links" },
    data.checkers.filter((checker) => !unnamed.includes(checker.verdict)).map((checker) => {
      const count = checker.findings.length + checker.findings_cut;
      return link(checker.verdict, checker.name + (checker.verdict === "invalid" && count > 1 ? ` (${count})` : ""), `checker-${checker.name}`);
    }),
    fine ? link("valid", `${fine} ${fine === 1 ? "check" : "checks"} passed`, "fine") : null);
}

/** Return a command for the folder from which the page was opened, if that is its run's, moved. */
function whereItIsNow(text, recheck) {
  const stored = recheck?.match(/^labrys check ([\w@%+=:,./-]+\/([^/\s]+))$/);
  if (!stored || location.protocol !== "file:") return text;
  const now = decodeURIComponent(location.pathname).replace(/\/[^/]*$/, "");
  if (!now.endsWith(`/${stored[2]}`)) return text;
  const quoted = /^[\w@%+=:,./-]+$/.test(now) ? now : `'${now.replaceAll("'", "'\\''")}'`;
  return text.split(` ${stored[1]}`).join(` ${quoted}`);
}

function commandPanel(data) {
  const command = (name, stored) => {
    if (!stored) return null;
    const text = whereItIsNow(stored, data.recheck);
    const button = el("button", { class: "no-print", id: `copy-${name.replaceAll(" ", "-")}`, "aria-label": `copy the ${name} command`, onclick: () => copy(text, button) }, "copy");
    return el("div", { class: "command" }, el("span", { class: "soft" }, name), el("code", {}, text), button);
  };
  return el("div", { id: "commands" }, command("re-run", data.rerun), command("re-check", data.recheck),
    data.replays.map(([name, text]) => command(name, text)), keptDataRow(data));
}
