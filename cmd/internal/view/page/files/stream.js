// The stream of cards. It begins again whenever it breaks off, and when another selection is
// to be seen. A tab that is not looked at has none, for browsers open six connections to one
// host: it asks for the headline now and then.

import { ask, lines } from "./server.js";
import { seen } from "./address.js";

const silence = 25000; // berth ui writes more often, even if nothing happens
const glances = 30000; // between two questions for the headline

let round = new AbortController(); // ends what is being waited for

// again ends the stream, so that a new one begins.
export const again = () => round.abort();

const selection = () => new URLSearchParams([...seen("namespace").map((n) => ["namespace", n]), ...seen("filter").map((f) => ["filter", f])]);

const pause = (time, signal) => new Promise((done) => {
  const timer = setTimeout(done, time);
  signal.addEventListener("abort", () => { clearTimeout(timer); done(); });
});

// listen gives each line of news to take, the first of a stream with first = true, headlines
// to glance, and says how the connection is by state: "live", "away" or "refused". Errors of
// take end it.
export async function listen({ take, glance, state }) {
  for (;;) {
    round = new AbortController();
    const { signal } = round;
    if (document.hidden) {
      const answer = await ask("data/head?" + selection(), { signal }).catch(() => null);
      const head = answer?.ok && await answer.json().catch(() => null);
      if (head) glance(head);
      await pause(glances, signal);
      continue;
    }
    const why = await follow(take, state, signal);
    if (why === "refused") return;
    if (!signal.aborted || why === "silent") {
      state("away");
      await pause(1000, signal);
    }
  }
}

async function follow(take, state, signal) {
  const own = new AbortController();
  signal.addEventListener("abort", () => own.abort());
  let timer, silent = false;
  const wait = () => { clearTimeout(timer); timer = setTimeout(() => { silent = true; own.abort(); }, silence); };
  wait();
  const answer = await ask("data/cards?" + selection(), { signal: own.signal }).catch(() => null);
  if (answer?.status === 401) {
    clearTimeout(timer);
    state("refused");
    return "refused";
  }
  if (answer?.ok) {
    let first = true;
    for await (const news of lines(answer, wait)) {
      if (signal.aborted) break;
      if (!first || "head" in news) { // else it is a sign of life, before the masters have answered
        take(news, first);
        first = false;
      }
      state("live");
    }
  }
  clearTimeout(timer);
  own.abort();
  return silent ? "silent" : "ended";
}

let leaving;
document.addEventListener("visibilitychange", () => {
  clearTimeout(leaving);
  leaving = setTimeout(again, document.hidden ? 2000 : 0); // people pass by tabs
});
