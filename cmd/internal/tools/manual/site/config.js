// The configuration of VitePress. `make site` copies this directory and docs/ to .cache/site, and builds the site there.
import { slug } from "github-slugger";
import { gitHubMarkdown, repository, route } from "./markdown.js";
import { sidebar } from "./sidebar.js";

const base = process.env.SITE_BASE;

// weight ranks the guides above the reference, the top of a page above its sections, and the pages for contributors last.
// A search such as "berth apply" favors the page of the command.
// VitePress sends its source to the browser, so it cannot use anything else in this file.
function weight(address, term, section) {
  if (/\/(decisions\/|(architecture|benchmarks|controllers)\.html)/.test(address)) return 0.2;
  const ofPage = address.includes("/reference/") ? 0.35 : 1;
  const isTopOfPage = section.titles.length === 0;
  const asksForCommand = term === "berth" && address.includes("/commands/");
  if (asksForCommand && isTopOfPage) return 4;
  return isTopOfPage ? 1.5 * ofPage : ofPage;
}

export default {
  title: "Berth",
  description: "The manual of Berth, a container orchestrator that you drive like Terraform.",
  base,
  srcDir: "docs",
  outDir: "html",
  rewrites: route,
  metaChunk: true,
  router: { prefetchLinks: false },
  ignoreDeadLinks: true, // TestSite checks the links, and also their anchors.
  head: [["link", { rel: "icon", href: `${base}icon.svg` }]],
  markdown: {
    anchor: { slugify: slug },
    attrs: { disable: true }, // Braces are ordinary text on GitHub.
    theme: { light: "github-light-high-contrast", dark: "github-dark-default" },
    config: gitHubMarkdown,
  },
  vite: { build: { chunkSizeWarningLimit: 2000, reportCompressedSize: false } }, // The search index is one chunk.
  themeConfig: {
    logo: { src: "/icon.svg", alt: "" },
    nav: [{ text: "GitHub", link: repository }],
    sidebar: sidebar(),
    outline: [2, 3],
    notFound: { quote: "The manual has no page at this address. Try the search." },
    search: {
      provider: "local",
      options: {
        disableQueryPersistence: true,
        miniSearch: { searchOptions: { boostDocument: weight, combineWith: "AND", fuzzy: 0.15 } },
      },
    },
  },
};
