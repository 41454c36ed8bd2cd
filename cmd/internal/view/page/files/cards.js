// What the page shows, as it came: each card has a name such as "pod/shop/web-0" or "head".

export const cards = new Map(); // all but pods
export const pods = new Map(); // "namespace/name" -> card
export const podsOn = new Map(); // node -> set of "namespace/name"; "" has those without one
export const changedNodes = new Set(); // nodes to draw again

const kinds = new Map(); // kind -> name -> card with its name as id

// list returns the cards of a kind, each with its name as id.
export const list = (kind) => [...(kinds.get(kind)?.values() ?? [])];

// take puts news, {name: card or null}, in their places and returns the kinds that changed.
export function take(news) {
  const changed = new Set();
  for (const [name, card] of Object.entries(news)) {
    const slash = name.indexOf("/"), kind = slash < 0 ? name : name.slice(0, slash);
    changed.add(kind);
    if (kind === "pod") {
      takePod(name.slice(4), card);
      continue;
    }
    if (kind === "node") changedNodes.add(name.slice(5));
    if (!kinds.has(kind)) kinds.set(kind, new Map());
    if (card) {
      cards.set(name, card);
      kinds.get(kind).set(name, { ...card, id: name });
    } else {
      cards.delete(name);
      kinds.get(kind).delete(name);
    }
  }
  return changed;
}

function takePod(key, card) {
  const was = pods.get(key);
  if (was) {
    changedNodes.add(was.node ?? "");
    podsOn.get(was.node ?? "")?.delete(key);
  }
  if (!card) {
    pods.delete(key);
    return;
  }
  pods.set(key, card);
  const node = card.node ?? "";
  if (!podsOn.has(node)) podsOn.set(node, new Set());
  podsOn.get(node).add(key);
  changedNodes.add(node);
}

// forgetOthers adds to the first news of a stream that what they lack is gone.
export function forgetOthers(news) {
  for (const name of [...cards.keys(), ...[...pods.keys()].map((k) => "pod/" + k)]) if (!(name in news)) news[name] = null;
}
