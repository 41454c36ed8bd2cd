// Commands with a button that copies them.

import { make, say } from "./dom.js";

// copyable returns the elements of a command: its text and the button.
export function copyable() {
  const code = make("code", { class: "text" });
  const button = make("button", { type: "button", onclick: () => copy(button, code) }, "Copy");
  return [code, button];
}

async function copy(button, code) {
  let done = "Copied";
  try {
    await navigator.clipboard.writeText(code.textContent);
  } catch { // the browser forbids it: the reader's own keys will do
    getSelection().selectAllChildren(code);
    done = "Selected";
  }
  button.textContent = done;
  button.setAttribute("aria-label", done);
  setTimeout(() => label(button, code), 1500);
}

function label(button, code) {
  button.textContent = "Copy";
  button.setAttribute("aria-label", "Copy " + code.textContent);
}

// fillCopyable puts a command into the elements that copyable returned.
export function fillCopyable([code, button], command) {
  if (code.textContent === command) return;
  say(code, command);
  label(button, code);
}
