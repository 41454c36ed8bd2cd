// Many buttons of one kind are one stop of the Tab key: the arrow keys go on from there.

const buttons = (box) => [...box.querySelectorAll("button[data-ref], button[tabindex]")];

// roved sees to it that a box has its one stop, after buttons have come and gone.
export function roved(box) {
  if (!box.querySelector('button[tabindex="0"]')) box.querySelector("button")?.setAttribute("tabindex", 0);
}

// rove lets the arrow keys, Home and End move the focus among the buttons of a box.
export function rove(box) {
  box.addEventListener("focusin", (e) => {
    for (const b of box.querySelectorAll('button[tabindex="0"]')) b.tabIndex = -1;
    if (e.target.tagName === "BUTTON") e.target.tabIndex = 0;
  });
  box.addEventListener("keydown", (e) => {
    const all = buttons(box), at = all.indexOf(e.target);
    if (at < 0 || e.ctrlKey || e.altKey || e.metaKey) return;
    const to = { ArrowRight: at + 1, ArrowLeft: at - 1, Home: 0, End: all.length - 1 }[e.key] ?? below(all, at, { ArrowDown: 1, ArrowUp: -1 }[e.key]);
    if (to === undefined) return;
    e.preventDefault();
    all[to]?.focus();
  });
}

// below returns the nearest button of the next row, or of the one before.
function below(all, at, way) {
  if (!way) return undefined;
  const place = (b) => (b.closest("article, tr") ?? b).getBoundingClientRect();
  const from = place(all[at]);
  let best, least = Infinity;
  all.forEach((b, i) => {
    const r = place(b), down = (r.top - from.top) * way;
    if (down < 4) return;
    const far = down * 10 + Math.abs(r.left - from.left);
    if (far < least) [best, least] = [i, far];
  });
  return best ?? at;
}
