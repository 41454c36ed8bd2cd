import { readFileSync } from "node:fs";
import { posix } from "node:path";
import { repository, route } from "./markdown.js";

// The pages that these pages list are folded below them.
const indexPage = /\/README\.md$|^reference\/commands/;
// A link to a page at the start of a list item or a table row.
const entry = /^[-|] \[(.+?)\]\(([^):#]+\.md)\)/gm;

function read(page) {
  return readFileSync(`docs/${page}`, "utf8");
}

function entries(markdown, directory) {
  return [...markdown.matchAll(entry)].map(([, title, href]) => ({ text: title.replaceAll("`", ""), page: posix.join(directory, href) }));
}

// item returns an entry of the sidebar. It folds the pages that are not yet placed below it, and adds them to that set.
function item({ text, page }, placed) {
  if (page.startsWith("../")) return { text, link: `${repository}/blob/main/${posix.join("docs", page)}` };
  const link = `/${route(page)}`.replace(/\/index\.md$/, "/");
  const listed = indexPage.test(page) ? entries(read(page), posix.dirname(page)) : [];
  const children = listed.filter((child) => !placed.has(child.page));
  if (children.length === 0) return { text, link };
  children.forEach((child) => placed.add(child.page));
  return { text, link, collapsed: true, items: children.map((child) => item(child, placed)) };
}

// sidebar returns a group for each "## Part" of docs/README.md, with the pages that it lists.
export function sidebar() {
  const index = read("README.md");
  const placed = new Set(entries(index, ".").map(({ page }) => page));
  const [, ...parts] = index.split(/^## /m);
  return parts.map((part) => ({ text: part.split("\n")[0], items: entries(part, ".").map((each) => item(each, placed)) }));
}
