// What part of the cluster the page shows: namespaces, and a filter for one's own. Berth ui
// makes the selection; the address keeps it. Also what to do where there is nothing to see.

import { make, say, keep } from "./dom.js";
import { cards } from "./cards.js";
import { seen, go, onMove } from "./address.js";
import { copyable, fillCopyable } from "./copy.js";

const $ = (id) => document.getElementById(id);

export function drawChoice() {
  const chosen = seen("namespace"), there = cards.get("choice")?.namespaces ?? [];
  const all = [...new Set([...there, ...chosen])].sort();
  $("selection").hidden = false;
  const menu = $("namespaces");
  menu.hidden = all.length < 2 && !chosen.length;
  say(menu.firstElementChild, chosen.length === 0 ? "all namespaces" : chosen.length === 1 ? chosen[0] : `${chosen.length} namespaces`);
  keep(menu.lastElementChild, ["", ...all], (n) => "/" + n, (n) => {
    const box = make("input", { type: "checkbox", onchange: () => choose(n, box.checked) });
    return make("label", {}, box, make("span", { class: "text" }, n || "all namespaces"));
  }, (e, n) => (e.firstChild.checked = n ? chosen.includes(n) : !chosen.length));
}

function choose(name, on) {
  const others = seen("namespace").filter((n) => n !== name);
  go({ namespace: name ? (on ? [...others, name] : others) : [] });
}

export function drawNext() {
  const next = cards.get("next");
  $("next").hidden = !next;
  if (!next) return;
  say($("next-title"), next.title);
  keep($("next").lastElementChild, next.steps, (s) => s.text, () => make("p", {}, make("span", { class: "text" }), make("span", { class: "command" }, ...copyable())), (e, s) => {
    say(e.firstChild, s.text);
    fillCopyable(e.lastChild.children, s.command ?? "");
    e.lastChild.hidden = !s.command;
  });
}

let typing;
$("filter").value = seen("filter")[0] ?? "";
$("filter").addEventListener("input", () => {
  clearTimeout(typing);
  typing = setTimeout(() => go({ filter: $("filter").value.trim() }, seen("filter").length > 0), 250);
});
$("elsewhere").addEventListener("click", () => go({ namespace: [], filter: "" }));
onMove((names) => {
  const filter = seen("filter")[0] ?? "";
  if (names.has("filter") && $("filter").value.trim() !== filter) $("filter").value = filter; // else it is being typed
  if (names.has("namespace")) drawChoice();
});
document.addEventListener("click", (e) => { if (!$("namespaces").contains(e.target)) $("namespaces").open = false; });
document.addEventListener("keydown", (e) => {
  if (e.key === "Escape" && $("namespaces").open) {
    $("namespaces").open = false;
    $("namespaces").firstElementChild.focus();
  }
  if (e.key === "/" && !e.ctrlKey && !e.metaKey && !e.altKey && !/^(INPUT|SELECT)$/.test(e.target.tagName) && !$("details").open) {
    e.preventDefault();
    $("filter").focus();
  }
});
