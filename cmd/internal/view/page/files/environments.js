// Environments with their stacks, and the workloads, ingresses and volumes of each stack.
import { make, say, keep, byName } from "./dom.js";
import { list } from "./cards.js";
import { linkTo, pageOf } from "./address.js";

const marks = { ready: "✓", starting: "◐", pending: "!", failing: "✕", idle: "–" };
const mostLines = 80; // Environments begin folded once this many lines are shown.

export function drawEnvironments() {
  const all = list("environment").sort((a, b) => !a.name - !b.name || byName(a.name, b.name));
  const stacks = new Map(all.map((x) => [x.name, []]));
  for (const s of list("stack").sort((a, b) => byName(a.name, b.name))) stacks.get(s.environment)?.push(s);
  document.getElementById("environments-part").hidden = all.length === 0;
  let room = mostLines;
  keep(document.getElementById("environments"), all, (x) => x.id, (x) => {
    const e = make("details", { class: "environment", ontoggle: drawEnvironments },
      make("summary", {}, make("h3", { class: "text" }), make("span"), make("span", { class: "soft text" }), make("span", { class: "late text" })), make("div"));
    const lines = stacks.get(x.name).reduce((n, s) => n + 1 + (s.rows?.length ?? 0), 0);
    e.open = lines <= room;
    if (e.open) room -= lines;
    return e;
  }, (e, x) => {
    const [title, state, release, later] = e.firstChild.children;
    say(title, x.title);
    fillState(state, x);
    say(release, x.release);
    say(later, x.later);
    keep(e.lastChild, e.open ? stacks.get(x.name) : [], (s) => s.id, createStack, fillStack);
  });
}

function fillState(e, { health, state }) {
  e.className = "phase " + health;
  say(e, state);
}

const createStack = (s) => make("div", { class: "stack" },
  make("div", {}, make("h4", { class: "text" }, s.name), make("span"), make("span", { class: "soft text" })), make("ul"), make("p", { class: "soft" }));

function fillStack(e, s) {
  const [top, rows, rest] = e.children;
  fillState(top.children[1], s);
  say(top.children[2], s.revision);
  keep(rows, s.rows ?? [], (r) => r.ref, createRow, fillRow);
  say(rest, s.rest);
}

function createName({ ref, title }) {
  if (ref.startsWith("volume/")) return make("button", { type: "button", class: "plain text", "data-ref": ref }, title);
  return linkTo(pageOf(ref), { class: "text" }, title);
}

const createRow = (r) => make("li", {}, make("span", { role: "img" }), createName(r),
  make("span", { class: "text" }), make("code", { class: "text" }), make("span", { class: "urls text" }));

const createURL = (u) => (u.link ? make("a", { href: u.url, target: "_blank", rel: "noreferrer" }, u.url) : make("span", {}, u.url));

function fillRow(e, r) {
  const [mark, , text, images, urls] = e.children;
  fillState(mark, { health: r.health, state: marks[r.health] });
  mark.setAttribute("aria-label", r.state);
  say(text, r.text);
  say(images, (r.images ?? []).join("\n"));
  keep(urls, r.urls ?? [], (u) => u.url, createURL, () => {});
}
