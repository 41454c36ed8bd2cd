// The logs of a page: ?log=deployment/shop/web&container=app&search=text&at=2026-12-01T02:00:00Z

import { make, say, keep } from "./dom.js";
import { ask, lines } from "./server.js";
import { seen, go, onMove, linkTo } from "./address.js";

const $ = (id) => document.getElementById(id);
const mostLines = 2000;

let sources = [];
let stream = new AbortController();
let current = ""; // the query of that stream
let waiting = []; // entries for the next frame

const keyOf = (source) => source.ref + " " + (source.container ?? "");

// drawLogs offers the sources of a page, and shows the selected one.
export function drawLogs(list) {
  if (!list.length) sources = [];
  // A source stays while its workload has no pods.
  sources = [...new Map([...sources, ...list].map((s) => [keyOf(s), s])).values()];
  keep($("source"), sources, keyOf, (s) => make("option", { value: keyOf(s) }, s.text), () => {});
  $("source").hidden = sources.length < 2;
  open();
}

// showLogsAt shows the logs from a time on.
export function showLogsAt(at) {
  go({ at, search: "" });
  $("lines").focus();
}

async function open() {
  const [at = ""] = seen("at"), [search = ""] = seen("search");
  const source = sources.find((s) => s.ref === seen("log")[0] && s.container === seen("container")[0]) ?? sources[0];
  // Browsers open six connections to a host, so a hidden tab follows nothing.
  const isWanted = source && (at || !document.hidden);
  const query = isWanted ? String(new URLSearchParams({ of: source.ref, container: source.container ?? "", search, at })) : "";
  if (query && query === current) return;
  current = query;
  stream.abort();
  waiting = [];
  $("lines").replaceChildren();
  $("follow").hidden = !at;
  if ($("search").value.trim() !== search) $("search").value = search;
  say($("logs-state"), query && "Reading …");
  if (!query) return;
  $("source").value = keyOf(source);
  stream = new AbortController();
  const { signal } = stream;
  const hasAnswered = await read(query, signal);
  if (!signal.aborted && !(at && hasAnswered)) current = ""; // the next refresh of the page tries again
}

async function read(query, signal) {
  const answer = await ask("data/logs?" + query, { signal }).catch(() => null);
  if (!answer?.ok) return false;
  for await (const entry of lines(answer)) {
    if (signal.aborted) break;
    if (!waiting.length) requestAnimationFrame(append);
    waiting.push(entry);
  }
  return true;
}

function append() {
  const box = $("lines"), isLive = !seen("at").length;
  const isAtEnd = box.scrollHeight - box.scrollTop - box.clientHeight < 30;
  const state = waiting.findLast((e) => e.state)?.state;
  box.append(...waiting.filter((e) => !e.state).slice(-mostLines).map(createLine));
  waiting = [];
  while (box.childElementCount > mostLines) box.firstChild.remove();
  if (state) say($("logs-state"), state);
  if (isLive && isAtEnd) box.scrollTop = box.scrollHeight;
  if (!isLive && state) {
    box.scrollTop = (box.querySelector(".alarming")?.offsetTop ?? 0) - 50;
    if (document.activeElement === box) $("logs").scrollIntoView({ block: "nearest" });
  }
}

function createLine({ at, clock, source, text = "", alarming }) {
  if (!at) return make("code", { class: "note text" }, `${source}: ${text}`);
  // Only search results are stops for the Tab key, since the other lines are in their context already.
  const time = linkTo({ at, search: "" }, { title: "Show all lines from here on", tabindex: seen("search").length ? 0 : -1 }, clock);
  return make("code", {}, time, " ", make("span", { class: "source" }, source), " ", make("span", { class: alarming ? "text alarming" : "text" }, text));
}

let typing;
$("search").addEventListener("input", () => {
  clearTimeout(typing);
  typing = setTimeout(() => go({ search: $("search").value.trim() }, seen("search").length > 0), 300);
});
$("source").addEventListener("change", () => {
  const { ref, container } = sources[$("source").selectedIndex];
  go({ log: ref, container });
});
$("follow").addEventListener("click", () => go({ at: "" }));
document.addEventListener("visibilitychange", open);
onMove((names) => { if (!names.has("page")) open(); });
