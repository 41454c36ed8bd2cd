// What is wrong, the worst first, each with the commands that end it.

import { make, say, keep } from "./dom.js";
import { list } from "./cards.js";
import { copyable, fillCopyable } from "./copy.js";
import { linkTo, pageOf } from "./address.js";

const line = () => make("p", { class: "command" }, make("span"), ...copyable());

function fillLine(e, { does, command }) {
  const [what, ...copied] = e.children;
  say(what, does);
  fillCopyable(copied, command);
}

// commands are the lines of a problem's ways out, and the one that tells more.
const commands = (t) => [...(t.ways ?? []), ...(t.look ? [{ does: "See more", command: t.look }] : [])];

export function drawProblems() {
  const all = list("problem").sort((a, b) => a.rank - b.rank || b.at - a.at || (a.id < b.id ? -1 : 1));
  drawProblemsIn(document.getElementById("problems"), all);
}

export function drawProblemsIn(parent, all) {
  let open = 3; // the others show their title
  keep(parent, all, (t) => t.id, (t) => {
    const e = make("details", {}, make("summary", {}, make("h3", { class: "text", "aria-level": 2 }), make("span", { class: "soft" })),
      make("p", { class: "harm text" }), make("ul", { class: "consequences text", "aria-label": "Consequences" }),
      make("p", { class: "why text" }), make("p", { class: "soft text" }), make("pre", { class: "text", tabindex: 0, "aria-label": "What changed" }),
      make("div"), make("pre", { class: "log text", tabindex: 0, "aria-label": "Last lines of the log" }), make("p"));
    e.open = !t.folded && open > 0;
    return e;
  }, (e, t) => {
    if (e.open) open--;
    e.className = "problem " + t.health;
    const [summary, harm, consequences, why, changed, fields, lines, log, evidence] = e.children;
    say(summary.children[0], t.title);
    say(summary.children[1], t.since);
    say(harm, t.harm);
    keep(consequences, [...new Set(t.consequences)], (text) => text, (text) => make("li", {}, text), () => {});
    keep(evidence, t.page ? [t.page] : [], (ref) => ref, (ref) => linkTo(pageOf(ref), {}, "Charts, logs and events"), () => {});
    say(why, t.why);
    say(changed, t.changed);
    say(fields, (t.fields ?? []).join("\n"));
    say(log, (t.log ?? []).join("\n"));
    keep(lines, commands(t), (c) => c.does, line, fillLine);
  });
}
