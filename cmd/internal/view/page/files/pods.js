// Pods as squares: the states of a pod differ in colour and in shape.

import { make, say, keep, byName } from "./dom.js";
import { pods } from "./cards.js";
import { matches } from "./chosen.js";

// squares draws pods; the words about them are in the label, for a reader who does not see them.
export function squares(e, pods, named) {
  if (e.firstElementChild?.dataset.key) e.replaceChildren(); // signs of podsOfWorkload
  while (e.children.length > pods.length) e.lastChild.remove();
  while (e.children.length < pods.length) e.append(document.createElement("i"));
  let x = e.firstElementChild;
  for (const p of pods) {
    const key = p.namespace + "/" + p.name;
    const look = "pod " + p.health + (p.old ? " old" : "") + (matches(key) ? " selected" : "");
    if (x.className !== look) x.className = look;
    if (x.dataset.pod !== key) x.dataset.pod = key;
    const name = named ? p.label ?? p.name : "";
    if (x.textContent !== name) x.textContent = name;
    x = x.nextElementSibling;
  }
  label(e, pods);
}

// A pod's title is made when the pointer comes: thousands of them would cost the first picture.
document.addEventListener("pointerover", (e) => {
  const p = pods.get(e.target.dataset?.pod);
  if (p) e.target.title = `${p.label ?? p.name}: ${p.status}`;
});

function label(e, pods) {
  const states = {};
  for (const p of pods) states[p.status] = (states[p.status] ?? 0) + 1;
  const text = Object.entries(states).map(([s, n]) => `${n} ${s}`).join(", ") || "no pods";
  if (e.ariaLabel === text) return;
  e.setAttribute("role", "img");
  e.setAttribute("aria-label", text);
}

// podsOfWorkload draws the pods of one workload, those of its old version first: many as one
// sign for each health, with their number.
export function podsOfWorkload(e, pods) {
  if (pods.length <= 20) return squares(e, pods.sort((a, b) => (b.old ?? 0) - (a.old ?? 0) || byName(a.name, b.name)));
  const groups = new Map();
  for (const p of pods) {
    const look = p.health + (p.old ? " old" : "");
    groups.set(look, (groups.get(look) ?? 0) + 1);
  }
  const signs = [...groups].sort((a, b) => b[0].endsWith("old") - a[0].endsWith("old") || b[0].localeCompare(a[0]));
  keep(e, signs, ([look]) => look, ([look]) => make("span", { class: "group" }, make("i", { class: "pod " + look }), make("span")), (group, [, n]) => say(group.lastChild, String(n)));
  label(e, pods);
}
