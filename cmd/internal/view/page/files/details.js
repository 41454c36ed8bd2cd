// What there is to know about one object, after a click: sections that berth ui writes as
// the terminal has them, each as soon as it is there.

import { make, say, keep, byName, clock } from "./dom.js";
import { cards, pods } from "./cards.js";
import { ask, hasToken, lines } from "./server.js";
import { seen, go, onMove, hasPage, pageOf } from "./address.js";

const $ = (id) => document.getElementById(id);
let asking = new AbortController();

// show opens or closes the details, as the address has it.
function show() {
  const ref = seen("details")[0];
  asking.abort();
  if (!ref || !hasToken()) return $("details").close();
  if (!$("details").open) $("details").showModal();
  say($("details-title"), ref);
  $("sections").replaceChildren();
  load(ref);
}

async function load(ref) {
  asking.abort();
  asking = new AbortController();
  const { signal } = asking, status = $("details").querySelector("[role=status]");
  const sections = new Map([...$("sections").children].map((e) => [e.dataset.key, { title: e.dataset.key, text: e.lastChild.textContent }]));
  const put = (s) => {
    if (!s.text && sections.get(s.title)) return; // still to come: what was there stays until then
    sections.set(s.title ?? "", s);
    draw([...sections.values()]);
  };
  drawRelated();
  say(status, "loading …");
  const answer = await ask("data/details?of=" + encodeURIComponent(ref), { signal }).catch(() => null);
  if (signal.aborted) return;
  if (!answer?.ok) {
    put({ title: "", text: answer ? await answer.text() : "berth ui does not answer.", error: true });
    return say(status, "");
  }
  for await (const section of lines(answer)) {
    if (signal.aborted) return;
    put(section);
  }
  if (signal.aborted) return;
  say(status, "as of " + clock());
}

function draw(sections) {
  keep($("sections"), sections, (s) => s.title ?? "", () => make("section", {}, make("h3"), make("pre", { class: "text", tabindex: 0 })), (e, s) => {
    say(e.firstChild, s.title);
    e.className = s.error ? "failing" : "";
    e.lastChild.setAttribute("aria-label", s.title || "Error");
    say(e.lastChild, s.text || "…");
  });
}

const most = 60; // buttons to other objects

// drawRelated leads to what belongs to the object: to a pod's workload and node, and to the
// pods of all others.
export function drawRelated() {
  const ref = seen("details")[0];
  if (!ref) return;
  const [kind, ...rest] = ref.split("/"), name = rest.join("/");
  const pod = kind === "pod" && pods.get(name);
  const to = [];
  if (pod) {
    if (pod.workload !== ref) to.push([pod.workload, pod.workload]);
    if (pod.node) to.push(["node/" + pod.node, "node/" + pod.node]);
  } else {
    const led = new Set(kind === "service" ? cards.get(ref)?.pods : []);
    for (const [key, p] of pods) if (p.workload === ref || (kind === "node" && p.node === name) || led.has(key)) to.push(["pod/" + key, p.label ?? p.name]);
    to.sort((a, b) => byName(a[1], b[1]));
  }
  keep($("related"), to.slice(0, most), ([ref]) => ref, ([ref, text]) => make("button", { type: "button", class: "text", "data-ref": ref }, text), () => {});
  $("related").hidden = !to.length;
  if (to.length > most) $("related").append(make("span", { class: "soft", "data-key": "more" }, `and ${to.length - most} more`));
}

document.addEventListener("click", (e) => {
  const { pod, ref } = e.target.closest?.("[data-pod], [data-ref]")?.dataset ?? {};
  if (ref && hasPage(ref)) go(pageOf(ref));
  else if (pod ?? ref) go({ details: pod ? "pod/" + pod : ref });
});
$("details").addEventListener("cancel", (e) => { // Escape
  e.preventDefault();
  go({ details: "" });
});
$("details").addEventListener("click", (e) => { if (e.target === $("details")) go({ details: "" }); }); // beside it
$("close").addEventListener("click", () => go({ details: "" }));
$("refresh").addEventListener("click", () => load(seen("details")[0]));
onMove((names) => { if (names.has("details")) show(); });
if (seen("details").length) show();
