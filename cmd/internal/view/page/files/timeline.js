// The page of one workload or ingress: ?page=deployment/shop/web&hours=6

import { make, say, keep } from "./dom.js";
import { ask } from "./server.js";
import { seen, go, onMove, linkTo, hasPage, pageOf } from "./address.js";
import { drawProblemsIn } from "./problems.js";
import { drawCharts, chartWidth } from "./charts.js";
import { drawLogs } from "./logs.js";

const $ = (id) => document.getElementById(id);
const refreshTime = 10000;

let request = new AbortController();
let timer;

// showPage shows the overview or the page that the address names.
export function showPage() {
  const ref = seen("page")[0];
  $("page").hidden = Boolean(ref);
  $("timeline").hidden = !ref;
  draw({ title: ref });
  load();
}

async function load() {
  request.abort();
  clearTimeout(timer);
  if ($("timeline").hidden || document.hidden) return;
  request = new AbortController();
  const { signal } = request;
  const hours = seen("hours")[0] ?? "";
  $("hours").value = hours;
  const query = new URLSearchParams({ of: seen("page")[0], hours, width: chartWidth() });
  const answer = await ask("data/timeline?" + query, { signal }).catch(() => null);
  const text = await answer?.text().catch(() => null);
  if (signal.aborted) return;
  if (answer?.ok && text) draw(JSON.parse(text));
  else say($("subject-notes"), text ?? "berth ui does not answer, so this page may be out of date.");
  timer = setTimeout(load, refreshTime);
}

function draw(page) {
  say($("subject"), page.title);
  say($("subject-text"), page.text);
  say($("subject-notes"), page.notes?.join("\n"));
  keep($("subject-links"), page.links ?? [], (l) => l.ref, createLink, (e, l) => say(e, l.text));
  drawProblemsIn($("subject-problems"), page.problems ?? []);
  drawCharts(page);
  drawPaths(page.paths);
  drawLogs(page.logs ?? []);
  $("no-events").hidden = !page.logs || Boolean(page.events);
  keep($("events"), page.events ?? [], (e) => e.id, createEvent, fillEvent);
}

function drawPaths(paths) {
  $("paths").hidden = !paths;
  $("no-failing-paths").hidden = Boolean(paths?.failing);
  say($("paths-period"), paths?.period);
  keep($("failing-paths"), paths?.failing ?? [], (p) => p.path, createPath, fillPath);
  keep($("slowest-paths"), paths?.slowest ?? [], (p) => p.path, createPath, fillPath);
}

const createPath = ({ path }) => make("li", {}, make("code", { class: "text" }, path), make("span", { class: "soft" }));

const fillPath = (row, { text }) => say(row.lastChild, text);

const createLink = ({ ref }) => linkTo(hasPage(ref) ? pageOf(ref) : { details: ref }, { class: "text" });

const createEvent = () => make("li", {}, make("span", { class: "soft" }), make("span"), make("span", { class: "text" }), make("span", { class: "text" }));

function fillEvent(row, event) {
  row.className = event.level;
  [event.when, event.level, event.about, event.text].forEach((text, i) => say(row.children[i], text));
}

$("overview").replaceWith(linkTo(pageOf(""), {}, $("overview").textContent));
$("describe").addEventListener("click", () => go({ details: seen("page")[0] }));
$("hours").addEventListener("change", () => go({ hours: $("hours").value }, true));
document.addEventListener("visibilitychange", load);
addEventListener("resize", () => {
  clearTimeout(timer);
  timer = setTimeout(load, 200);
});
onMove((names) => {
  if (names.has("page")) {
    showPage();
    scrollTo(0, 0);
    $("subject").focus();
  } else if (names.has("hours")) {
    load();
  }
});
