// The chosen service and its pods.

import { cards } from "./cards.js";
import { seen } from "./address.js";

export let selected = null; // the service whose pods are shown, as a card's name
let chosen = new Set(); // its pods

// matches reports whether a pod is one of the chosen service.
export const matches = (key) => chosen.has(key);

// select takes the chosen service from the address, and its pods from its card.
export function select() {
  const name = "service/" + seen("service")[0];
  selected = cards.has(name) ? name : null; // another selection may be without it
  chosen = new Set(cards.get(selected)?.pods ?? []);
}
