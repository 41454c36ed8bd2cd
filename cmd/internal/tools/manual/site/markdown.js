import { existsSync } from "node:fs";
import { posix } from "node:path";

export const repository = "https://github.com/berthdev/berth";

// route makes a README the index of its directory, as it is on GitHub.
export function route(path) {
  return path.replace(/(^|\/)README\.md/, "$1index.md");
}

// siteLink returns where a link of a page leads on the site. GitHub shows the files and directories that the site lacks.
function siteLink(page, href) {
  if (/^(\w+:|#)/.test(href)) return href;
  const target = posix.join("docs", posix.dirname(page), href);
  const isListing = target.endsWith("/") && !existsSync(`${target}README.md`);
  if (isListing || !target.startsWith("docs/")) return `${repository}/blob/main/${target}`;
  return route(href);
}

// gitHubMarkdown adapts the renderer to pages that are written for GitHub.
export function gitHubMarkdown(md) {
  const rules = md.renderer.rules;
  const original = { ...rules };
  rules.link_open = (tokens, i, options, env, self) => {
    tokens[i].attrSet("href", siteLink(env.relativePath, tokens[i].attrGet("href")));
    return original.link_open(tokens, i, options, env, self);
  };
  rules.fence = (tokens, i, ...rest) => {
    if (tokens[i].info === "mermaid") return `<Diagram source="${encodeURIComponent(tokens[i].content)}" />`;
    return original.fence(tokens, i, ...rest);
  };
  // Vue would evaluate {{ … }} outside code blocks.
  for (const name of ["text", "code_inline"]) {
    rules[name] = (...args) => original[name](...args).replaceAll("{{", "&#123;&#123;");
  }
}
