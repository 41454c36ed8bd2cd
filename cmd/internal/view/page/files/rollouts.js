// Revisions and operations under way, beside what their plans said.

import { make, say, keep } from "./dom.js";
import { list, pods } from "./cards.js";
import { podsOfWorkload } from "./pods.js";

const marks = { waiting: ["·", "waits"], open: ["◐", "under way"], done: ["✓", "done"], failed: ["✕", "failed"] };

function mark(e, state) {
  say(e, marks[state][0]);
  e.setAttribute("aria-label", marks[state][1]);
}

const past = make("details", { id: "past" }, make("summary"), make("div"));
document.getElementById("rollouts").after(past);

export function drawRollouts() {
  const now = document.getElementById("rollouts");
  const all = list("rollout").sort((a, b) => (a.ended ?? 0) - (b.ended ?? 0) || b.at - a.at);
  document.getElementById("rollouts-part").hidden = all.length === 0;
  const reading = new Set([...now.children].filter((e) => e.open).map((e) => e.dataset.key)); // those stay where they are
  const old = all.filter((r) => r.past && !reading.has(r.id));
  const byWorkload = new Map();
  for (const r of all) for (const w of r.waves ?? []) for (const x of w.rows ?? []) byWorkload.set(x.workload, []);
  for (const p of pods.values()) byWorkload.get(p.workload)?.push(p);
  keep(now, all.filter((r) => !old.includes(r)), (r) => r.id, create, (e, r) => fill(e, r, byWorkload));
  past.hidden = old.length === 0;
  say(past.firstChild, `Earlier rollouts (${old.length})`);
  keep(past.lastChild, old, (r) => r.id, create, (e, r) => fill(e, r, byWorkload));
}

const create = () => make("details", { class: "rollout" }, make("summary", {}, make("h3", { class: "text" }), make("span"), make("span", { class: "soft" }), make("span", { class: "soft text" })),
    make("progress", { max: 100, "aria-label": "Share of the planned time" }), make("p", { class: "soft text" }), make("div"));

function fill(e, r, byWorkload) {
  const [top, progress, truth, waves] = e.children;
  if (top.children[0].textContent !== r.title) e.open = !r.ended; // the stack's next revision
  say(top.children[0], r.title);
  top.children[1].className = "phase " + r.health;
  say(top.children[1], r.phase);
  say(top.children[2], r.took);
  say(top.children[3], r.changed);
  progress.value = r.share ?? 0;
  progress.hidden = !r.share;
  say(truth, r.truth);
  keep(waves, r.waves ?? [], (w) => w.title ?? "", () => make("section", {}, make("h4"), make("ul"), make("p", { class: "soft" })), (e, w) => {
    say(e.children[0], w.title);
    keep(e.children[1], w.rows ?? [], (x) => x.title, createRow, (row, x) => fillRow(row, x, byWorkload.get(x.workload)));
    say(e.children[2], w.rest);
  });
}

const createRow = () => make("li", {}, make("span", { class: "mark", role: "img" }), make("span", { class: "text" }), make("span", { class: "pods" }), make("span", {}, make("span", { class: "text soft" }), " ", make("span", { class: "late" })), make("span", { class: "promise" }),
  make("ol", { class: "steps" }), make("ul", { class: "checks" }), make("span", { class: "problem-lines text" }));

function fillRow(row, x, ofWorkload) {
  const [sign, title, strip, text, promise, steps, checks, lines] = row.children;
  row.className = "change " + x.state;
  mark(sign, x.state);
  say(title, x.symbol + " " + x.title);
  podsOfWorkload(strip, ofWorkload);
  say(text.firstElementChild, x.text);
  say(text.lastElementChild, x.late);
  promise.className = "promise" + (x.broken ? " broken" : "");
  say(promise, x.promise);
  steps.hidden = !x.steps;
  keep(steps, x.steps ?? [], (s) => s.text, () => make("li", {}, make("span", { role: "img" }), make("span", { class: "text" })), (e, s) => {
    e.className = s.state;
    mark(e.firstChild, s.state);
    say(e.lastChild, s.text);
  });
  checks.hidden = !x.checks;
  keep(checks, (x.checks ?? []).map((text, i) => ({ text, i })), (c) => String(c.i), () => make("li", { class: "text" }), (e, c) => say(e, c.text));
  say(lines, (x.problems ?? []).join("\n"));
}
