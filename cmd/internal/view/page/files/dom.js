// Elements of the page. Texts become text nodes, never markup: the page's policy forbids
// the other way.

// make returns an element with properties and children; texts are text.
export function make(tag, props = {}, ...children) {
  const e = document.createElement(tag);
  for (const [k, v] of Object.entries(props)) {
    if (k.startsWith("on")) e.addEventListener(k.slice(2), v);
    else if (k === "class") e.className = v;
    else e.setAttribute(k, v);
  }
  e.append(...children);
  return e;
}

// say changes a text only if it is another one, so that a selection in it lives on.
export function say(e, text = "") {
  if (e.textContent !== text) e.textContent = text;
  e.hidden = text === "";
  return e;
}

// keep brings a parent's children in line with a list: each item has a key, and its
// element is made once and then filled again. The focus stays where it is, although an
// element loses it by moving.
export function keep(parent, items, key, create, fill) {
  const focus = document.activeElement;
  const old = new Map([...parent.children].map((e) => [e.dataset.key, e]));
  let at = parent.firstElementChild;
  for (const item of items) {
    const k = key(item);
    let e = old.get(k);
    if (!e) {
      e = create(item);
      e.dataset.key = k;
    }
    old.delete(k);
    if (e === at) at = at.nextElementSibling;
    else parent.insertBefore(e, at);
    fill(e, item);
  }
  for (const e of old.values()) e.remove();
  if (focus !== document.activeElement && parent.contains(focus)) focus.focus({ preventScroll: true });
}

// byName compares names as people do: n2 comes before n10.
export const byName = new Intl.Collator("en", { numeric: true }).compare;

// clock returns a time of this machine as the rest of the page has it.
export const clock = (time = new Date()) => time.toTimeString().slice(0, 8);
