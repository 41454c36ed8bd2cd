// The page's address says what is seen: it can be kept, sent on, and gone back to.
//   ?namespace=shop&namespace=pay&filter=web&order=full&service=shop/web&details=pod/shop/web-0

import { make } from "./dom.js";

const listeners = [];

// seen returns the values that the address has for a name.
export const seen = (name) => new URLSearchParams(location.search).getAll(name);

// onMove calls a function whenever the address has changed, with the names whose values did.
export const onMove = (f) => listeners.push(f);

let was = location.search;

function moved() {
  const before = new URLSearchParams(was), now = new URLSearchParams(location.search);
  was = location.search;
  const names = new Set([...before.keys(), ...now.keys()].filter((n) => before.getAll(n).join("\n") !== now.getAll(n).join("\n")));
  if (names.size) for (const f of listeners) f(names);
}

// addressWith returns the address after some changes, {name: value, list or nothing}.
function addressWith(changes) {
  const next = new URLSearchParams(location.search);
  for (const [name, value] of Object.entries(changes)) {
    next.delete(name);
    for (const v of [value ?? []].flat()) if (v) next.append(name, v);
  }
  const text = next.toString().replaceAll("%2F", "/");
  return location.pathname + (text && "?" + text);
}

// go changes values in the address; quietly, without a step for the browser's back button.
export function go(changes, quietly = false) {
  history[quietly ? "replaceState" : "pushState"](null, "", addressWith(changes));
  moved();
}

// linkTo returns a link that changes values in the address without loading the page again. It opens
// a new tab itself, because only such a tab inherits the token.
export function linkTo(changes, props, ...children) {
  const follow = (e) => {
    if (e.button > 1) return;
    e.preventDefault();
    if (e.button === 1 || e.ctrlKey || e.metaKey) open(addressWith(changes));
    else go(changes);
  };
  return make("a", { ...props, href: addressWith(changes), onclick: follow, onauxclick: follow }, ...children);
}

// hasPage reports whether an object has a page of its own. Other objects have only details.
export const hasPage = (ref) => /^(deployment|stateful_set|daemon_set|replica_set|job|ingress)\//.test(ref);

// pageOf returns the changes that lead to the page of an object, or to the overview for "".
export const pageOf = (ref) => ({ page: ref, details: "", log: "", container: "", search: "", at: "" });

addEventListener("popstate", moved);
