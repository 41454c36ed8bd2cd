// Masters, services, and nodes with their pods.

import { make, say, keep, byName } from "./dom.js";
import { cards, list, pods, podsOn, changedNodes } from "./cards.js";
import { squares, podsOfWorkload } from "./pods.js";
import { selected, select, matches } from "./chosen.js";
import { seen, go, onMove } from "./address.js";
import { rove, roved } from "./rove.js";

const $ = (id) => document.getElementById(id);
const layer = (e, shown) => (e.closest(".layer").hidden = !shown);

export function drawMasters() {
  const all = list("master").sort((a, b) => byName(a.name, b.name));
  layer($("masters"), all.length);
  keep($("masters"), all, (m) => m.id, () => make("li", {}, make("b", { class: "text" }), make("span", { class: "text" })), (e, m) => {
    e.className = "chip " + m.health + (m.leader ? " leader" : "");
    say(e.children[0], m.name);
    say(e.children[1], m.text);
  });
}

const few = 12; // services that are shown at first
let allServices = false;

export function drawServices() {
  const all = list("service").sort((a, b) => byName(a.namespace, b.namespace) || byName(a.name, b.name));
  const spaces = new Set(all.map((s) => s.namespace)).size > 1;
  layer($("services"), all.length);
  select();
  let shown = all;
  if (!allServices && all.length > few + 1) { // without ready pods first, for they are few
    shown = [...all.filter((s) => s.health !== "ready" || s.id === selected), ...all.filter((s) => s.health === "ready" && s.id !== selected)].slice(0, few);
    shown.push({ id: "", name: `all ${all.length}` });
  }
  keep($("services"), shown, (s) => s.id, (s) => make("li", {}, make("button", { type: "button", class: "chip", onclick: () => chooseService(s.id) }, make("b", { class: "text" }), make("span"))), (e, s) => {
    const b = e.firstChild;
    if (s.id) b.setAttribute("aria-pressed", selected === s.id);
    b.classList.toggle("pending", s.health === "pending");
    say(b.children[0], spaces && s.id ? s.namespace + "/" + s.name : s.name);
    say(b.children[1], s.text);
  });
  const s = cards.get(selected);
  $("service").hidden = !s;
  if (!s) return;
  say($("service").firstElementChild, `${s.host} ${s.ports}`);
  $("service").lastElementChild.dataset.ref = selected;
}

function chooseService(id) {
  if (id) return go({ service: id === selected ? "" : id.slice("service/".length) });
  allServices = true;
  drawServices();
  $("services").lastElementChild?.firstChild.focus();
}

export function drawUsage() {
  const usage = cards.get("usage");
  say($("usage").firstElementChild, usage?.text);
  say($("usage").lastElementChild, usage?.problem);
  ranks = null; // figures are new: the nodes may take other places
}

// Nodes keep their places while pods come and go, and take new ones with new figures of
// use, another order, or other nodes: what moves cannot be read.
let ranks = null;

function inOrder(nodes, how) {
  if (ranks && (nodes.length !== ranks.size || nodes.some((n) => !ranks.has(n.id)))) ranks = null;
  if (!ranks) {
    const keys = { full: (n) => -n.full, empty: (n) => (n.full < 0 ? Infinity : n.full), unused: (n) => -n.unused };
    const key = keys[how] ?? (() => 0);
    nodes.sort((a, b) => (key(a) === key(b) ? 0 : key(a) - key(b)) || byName(a.name, b.name));
    ranks = new Map(nodes.map((n, i) => [n.id, i]));
  }
  return nodes.sort((a, b) => ranks.get(a.id) - ranks.get(b.id));
}

// drawNodes draws the nodes whose cards or pods have changed, or all: at once those that can
// be seen, the others when there is time.
export function drawNodes(all) {
  select();
  const how = seen("order")[0] ?? "";
  let nodes = inOrder(list("node"), how);
  const dense = nodes.length > 60;
  if (dense && selected) nodes = nodes.filter((n) => [...(podsOn.get(n.name) ?? [])].some(matches)); // the others would hide them
  layer($("nodes"), nodes.length || podsOn.get("")?.size);
  drawUnplaced();
  const zones = new Map();
  for (const n of nodes) {
    const zone = how === "" && n.zone ? "zone " + n.zone : "";
    if (!zones.has(zone)) zones.set(zone, []);
    zones.get(zone).push(n);
  }
  const named = pods.size <= 60, look = `${named ? "named " : ""}${dense ? "dense " : ""}${selected ? "selecting " : ""}${how}`.trim();
  if ($("nodes").className !== look) {
    $("nodes").className = look;
    all = true;
  }
  if (all) for (const n of nodes) changedNodes.add(n.name);
  changedNodes.delete("");
  keep($("nodes"), [...zones].sort((a, b) => byName(a[0], b[0])), ([zone]) => zone, () => make("section", { class: "zone" }, make("h4"), make("div")), (e, [zone, list]) => {
    say(e.firstChild, zone);
    e.style.flexGrow = list.length;
    keep(e.lastChild, list, (n) => n.id, newNode, (e, n) => { if (!e.className) changedNodes.add(n.name); });
  });
  for (const [id, e] of elements) {
    if (e.isConnected) continue;
    watching.unobserve(e);
    elements.delete(id);
    visible.delete(id.slice(5));
    changedNodes.delete(id.slice(5));
  }
  roved($("nodes"));
  fillNodes([...visible].filter((name) => changedNodes.has(name)));
  if (changedNodes.size) later();
}

const visible = new Set(); // names of nodes on the screen or near it
const watching = new IntersectionObserver((seen) => {
  for (const { target, isIntersecting } of seen) visible[isIntersecting ? "add" : "delete"](target.dataset.key.slice(5));
  fillNodes([...visible].filter((name) => changedNodes.has(name)));
}, { rootMargin: "50%" });

function fillNodes(names) {
  for (const name of names) {
    changedNodes.delete(name);
    const e = elements.get("node/" + name), n = cards.get("node/" + name);
    if (e && n) fillNode(e, n);
  }
}

let waits = false;

// later fills nodes that are not seen whenever the browser has nothing else to do.
function later() {
  if (waits) return;
  waits = true;
  (window.requestIdleCallback ?? ((f) => setTimeout(f, 50)))((time) => {
    waits = false;
    do fillNodes([...changedNodes].slice(0, 10));
    while (changedNodes.size && time?.timeRemaining() > 3);
    if (changedNodes.size) later();
  }, { timeout: 1000 });
}

const elements = new Map(); // of nodes, by their cards' names

function newNode(n) {
  const e = make("article", {}, make("div", { class: "top" }, make("button", { type: "button", class: "text", tabindex: -1 }), make("span", { class: "text" })),
    make("div", { class: "pods" }), make("div", { class: "bars", role: "img" }, make("i"), make("i")));
  say(e.firstChild.firstChild, n.name);
  elements.set(n.id, e);
  e.dataset.key = n.id;
  watching.observe(e);
  return e;
}

function fillNode(e, n) {
  const how = seen("order")[0];
  const [top, squaresOfPods, bars] = e.children;
  e.className = "node " + n.health;
  top.children[0].dataset.ref = "node/" + n.name;
  say(top.children[1], how === "unused" ? n.unused_text : n.text);
  squares(squaresOfPods, [...(podsOn.get(n.name) ?? [])].map((k) => pods.get(k)).sort((a, b) => byName(a.workload, b.workload) || byName(a.name, b.name)), $("nodes").classList.contains("named"));
  if (bars.title !== n.words) {
    bars.title = n.words;
    bars.setAttribute("aria-label", n.words);
  }
  [["cpu", n.cpu], ["memory", n.memory]].forEach(([what, share], i) => {
    const bar = bars.children[i];
    bar.dataset.text = `${what} ${share.text}`;
    bar.style.setProperty("--requested", Math.min(100, share.requested) + "%");
    bar.style.setProperty("--used", Math.min(100, share.used ?? 0) + "%");
  });
}

// drawUnplaced shows pods without a node in a line that is always there, for they come and go.
function drawUnplaced() {
  const unplaced = [...(podsOn.get("") ?? [])].map((k) => pods.get(k));
  $("unplaced").hidden = unplaced.length === 0;
  say($("unplaced").firstChild, `${unplaced.length} without a node yet`);
  podsOfWorkload($("unplaced").lastChild, unplaced);
}

const rows = 300; // of the table

export function drawTable() {
  if (!$("table").open) return;
  const all = [...pods].sort((a, b) => byName(a[0], b[0]));
  const box = $("table").lastElementChild;
  if (!box.firstChild) {
    box.append(make("table", {}, make("thead", {}, make("tr", {}, ...["Namespace", "Pod", "Workload", "Status", "Node"].map((t) => make("th", { scope: "col" }, t)))), make("tbody")), make("p", { class: "soft" }));
  }
  keep(box.querySelector("tbody"), all.slice(0, rows), ([key]) => key, ([key, p]) => make("tr", {}, make("td", { class: "text" }, p.namespace),
    make("td", {}, make("button", { type: "button", class: "text plain", tabindex: -1, "data-ref": "pod/" + key }, p.name)), ...[1, 2, 3].map(() => make("td", { class: "text" }))), (e, [, p]) => {
    [p.workload, p.status, p.node ?? "-"].forEach((text, i) => say(e.children[i + 2], text));
  });
  say(box.lastChild, all.length > rows ? `… and ${all.length - rows} more. The filter at the top makes the table shorter.` : "");
  roved(box);
}

rove($("nodes"));
rove($("table").lastElementChild);
$("order").value = seen("order")[0] ?? "";
$("order").addEventListener("change", () => go({ order: $("order").value }));
$("table").addEventListener("toggle", drawTable);
onMove((names) => {
  if (names.has("order")) {
    $("order").value = seen("order")[0] ?? "";
    ranks = null;
  }
  if (names.has("service")) drawServices();
  if (names.has("order") || names.has("service")) drawNodes(true);
});
