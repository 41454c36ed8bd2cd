// Requests to berth ui. The address that it prints ends with a token, which is kept for
// this tab only and leaves the address bar at once.

let token = "";

// takeToken keeps the token of an address that berth ui printed, and reports whether there
// is one.
export function takeToken(address) {
  const found = address.split("#")[1]?.trim();
  if (found) sessionStorage.setItem("token", found);
  token = sessionStorage.getItem("token") ?? "";
  if (location.hash) history.replaceState(history.state, "", location.pathname + location.search);
  return Boolean(found);
}
takeToken(location.hash);

// hasToken reports whether requests can be answered at all.
export const hasToken = () => token !== "";

// ask sends a request with the token.
export const ask = (path, more) => fetch(path, { ...more, headers: { Authorization: "Bearer " + token } });

// lines returns the values of an answer in lines of JSON, each as it comes, until the answer
// ends or breaks off. It calls arrived for each part of the answer.
export async function* lines(answer, arrived = () => {}) {
  const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = ""; ;) {
    const { value, done } = await reader.read().catch(() => ({ done: true }));
    if (done) return;
    arrived();
    rest += value;
    if (!value.includes("\n")) continue; // a line may have a megabyte
    const whole = rest.split("\n");
    rest = whole.pop();
    for (const line of whole) yield JSON.parse(line);
  }
}
