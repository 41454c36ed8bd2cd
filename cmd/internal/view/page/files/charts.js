// The charts of a page. berth ui draws them; this file adds the cursor that they share, and the labels of releases.

import { make, say, keep } from "./dom.js";
import { showLogsAt } from "./logs.js";

const $ = (id) => document.getElementById(id);
const percent = (share) => share * 100 + "%";

let page = {};
let cursor = null; // the index of a step

// chartWidth returns the width of a chart in pixels. The list of releases has a panel of the same size.
export const chartWidth = () => $("releases").offsetWidth;

export function drawCharts(next) {
  page = next;
  keep($("charts"), page.charts ?? [], (c) => c.title, createChart, fillChart);
  keep($("releases"), page.releases ?? [], (r) => r.id, createRelease, (e, r) => say(e.querySelector("span"), r.text));
  $("no-releases").hidden = !page.charts || Boolean(page.releases);
  say($("last-errors"), page.last_errors?.text);
  moveCursor(page.steps ? cursor : null);
}

const createRelease = (r) => make("li", {},
  make("button", { type: "button", class: "plain", onclick: () => showLogsAt(r.at) }, make("b", {}, r.label), make("span", { class: "text" })));

function createChart({ title }) {
  const point = (e) => {
    const box = plot.getBoundingClientRect();
    moveCursor(Math.floor((e.clientX - box.left) / box.width * page.steps.length));
  };
  const select = (e) => {
    point(e);
    showLogsAt(page.steps[cursor].at);
  };
  const leave = () => moveCursor(null);
  const plot = make("div", {
    class: "plot", role: "slider", tabindex: 0, "aria-label": title, "aria-valuemin": 0,
    onpointermove: point, onpointerleave: leave, onblur: leave, onclick: select, onkeydown: pressKey,
  }, make("i"), make("span"));
  return make("div", { class: "panel" }, make("h3", {}, title), make("p", { class: "soft" }), make("div", { class: "image" }, make("img", { alt: "" }), plot));
}

function fillChart(panel, chart) {
  const plot = panel.querySelector(".plot");
  panel.querySelector("img").src = "data:image/svg+xml," + encodeURIComponent(chart.svg);
  plot.style.left = percent(chart.left);
  plot.style.width = percent(chart.width);
  keep(plot.lastChild, page.releases ?? [], (r) => r.id, (r) => make("b", {}, r.label), (label, r) => {
    label.style.left = percent(r.share);
    label.title = r.text;
  });
}

function pressKey(e) {
  const last = page.steps.length - 1, from = cursor ?? last;
  const to = { ArrowLeft: from - 1, ArrowRight: from + 1, PageDown: from - 12, PageUp: from + 12, Home: 0, End: last }[e.key];
  if (e.key === "Enter") showLogsAt(page.steps[from].at);
  if (to === undefined) return;
  e.preventDefault();
  moveCursor(to);
}

// moveCursor shows the values of a step in all charts, or their summaries for null.
function moveCursor(to) {
  const steps = page.steps?.length ?? 0;
  cursor = to === null ? null : Math.min(Math.max(to, 0), steps - 1);
  page.charts?.forEach((chart, i) => {
    const panel = $("charts").children[i], plot = panel.querySelector(".plot"), bar = plot.firstChild;
    const text = cursor === null ? chart.summary : `${page.steps[cursor].text}: ${chart.values[cursor]}`;
    say(panel.querySelector("p"), text);
    plot.setAttribute("aria-valuemax", steps - 1);
    plot.setAttribute("aria-valuenow", cursor ?? steps - 1);
    plot.setAttribute("aria-valuetext", text);
    bar.hidden = cursor === null;
    bar.style.left = percent(cursor / steps);
    bar.style.width = percent(1 / steps);
  });
}

$("last-errors").addEventListener("click", () => showLogsAt(page.last_errors.at));
