// Draws what `berth ui` sends. Every word and every judgement on the page was made there, by
// the code that serves the terminal; here things only get their places.

import { say, clock } from "./dom.js";
import { cards, list, pods, take, forgetOthers } from "./cards.js";
import { drawProblems } from "./problems.js";
import { drawRollouts } from "./rollouts.js";
import { drawEnvironments } from "./environments.js";
import { drawMasters, drawServices, drawNodes, drawTable, drawUsage } from "./cluster.js";
import { selected } from "./chosen.js";
import { drawChoice, drawNext } from "./selection.js";
import { hasToken, takeToken } from "./server.js";
import { listen, again } from "./stream.js";
import { onMove } from "./address.js";
import { drawRelated } from "./details.js";
import { showPage } from "./timeline.js";

const $ = (id) => document.getElementById(id);

let waiting = new Set(); // kinds that have changed since the last picture

// draw draws the sections of the kinds that changed, in one frame.
function draw() {
  const kinds = waiting;
  waiting = new Set();
  if (kinds.has("head")) drawHead();
  if (kinds.has("choice")) drawChoice();
  if (kinds.has("next")) drawNext();
  if (kinds.has("problem")) drawProblems();
  if (kinds.has("rollout") || (kinds.has("pod") && list("rollout").length)) drawRollouts();
  if (kinds.has("environment") || kinds.has("stack")) drawEnvironments();
  if (kinds.has("master")) drawMasters();
  if (kinds.has("service")) drawServices();
  if (kinds.has("usage")) drawUsage();
  if (kinds.has("node") || kinds.has("pod")) drawNodes(false);
  else if (kinds.has("service") && selected) drawNodes(true);
  if (kinds.has("pod")) {
    drawTable();
    drawRelated();
    $("old").hidden = ![...pods.values()].some((p) => p.old);
  }
}

function drawHead() {
  const head = cards.get("head");
  if (!head) return;
  say($("cluster"), head.cluster);
  say($("title"), head.title);
  say($("text"), head.text);
  say($("elsewhere"), head.elsewhere);
  title(head);
  if (!$("link").className || $("link").className === "old") link(head.old ?? "live", head.old && "old");
}

const title = (head) => (document.title = (head.health === "failing" ? "✕ " : "") + head.title + " – " + head.cluster);

function link(text, look) {
  say($("link"), text);
  $("link").className = look ?? "";
}

// door shows what to do without a token that berth ui knows, in place of the page.
function door(open, why) {
  $("door").hidden = !open;
  if (open) $("page").hidden = $("timeline").hidden = true;
  else showPage();
  if (open) $("selection").hidden = true;
  say($("refused"), why);
  if (open) link("not connected", "lost");
}

let heard = new Date();
const states = {
  live() {
    heard = new Date();
    if ($("link").className !== "old") link("live");
  },
  away: () => link(`berth ui does not answer: this page shows the cluster as of ${clock(heard)}. Updates resume when berth ui runs again.`, "lost"),
  refused: () => door(true, "berth ui does not know the secret of this tab. It was restarted with a new secret."),
};

function taken(news, first) {
  if (first) forgetOthers(news); // all there is: what is not in it is gone
  if (!waiting.size) requestAnimationFrame(draw);
  for (const kind of take(news)) waiting.add(kind);
}

async function begin() {
  if (!hasToken()) return door(true);
  door(false);
  link("connecting …", "new");
  await listen({ take: taken, glance: title, state: (s) => states[s]() });
}

addEventListener("error", (e) => broken(e.error ?? e.message));
addEventListener("unhandledrejection", (e) => broken(e.reason));

// broken says that the page itself has failed, which no new connection cures.
const broken = (error) => link(`This page hit an error and may be out of date: ${error}. Reload it.`, "lost");

addEventListener("hashchange", () => { // the new address of berth ui, in a tab with the old one
  if (takeToken(location.hash)) location.reload();
});
const given = () => { if (takeToken($("address").value)) location.reload(); };
$("address").addEventListener("change", given);
$("address").addEventListener("input", (e) => { if (e.inputType === "insertFromPaste") given(); });
onMove((names) => { if (names.has("namespace") || names.has("filter")) again(); });

begin();
