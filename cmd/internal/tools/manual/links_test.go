package manual

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestLinks follows the relative links of every page, with their anchors.
func TestLinks(t *testing.T) {
	anchors := map[string]map[string]bool{} // by page
	links := map[string][]string{}
	for _, page := range pages(t) {
		path := filepath.Join(root, page)
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		anchors[path] = map[string]bool{}
		for i, part := range strings.Split(string(text), "```") {
			if i%2 != 0 { // code
				continue
			}
			for _, h := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(part, -1) {
				id := regexp.MustCompile(`[^\pL\pN_ -]`).ReplaceAllString(strings.ToLower(h[1]), "")
				anchors[path][strings.ReplaceAll(id, " ", "-")] = true
			}
			for _, l := range regexp.MustCompile(`\]\(([^)\s]+)\)`).FindAllStringSubmatch(part, -1) {
				if !strings.Contains(l[1], "://") {
					links[path] = append(links[path], l[1])
				}
			}
		}
	}
	if len(links) < 20 {
		t.Fatalf("only %d pages have links", len(links))
	}
	for page, list := range links {
		for _, link := range list {
			path, anchor, _ := strings.Cut(link, "#")
			to := page
			if path != "" {
				to = filepath.Join(filepath.Dir(page), path)
			}
			if _, err := os.Stat(to); err != nil {
				t.Errorf("%s links to %s: %v", page, link, err)
			} else if anchor != "" && anchors[to] != nil && !anchors[to][anchor] {
				t.Errorf("%s links to %s, which has no such heading", page, link)
			}
		}
	}
}

// releasedPages are named in the messages, alert rules and pipeline templates of releases, so they can never be removed.
// TestRulesAreDocumented checks the headings that the alert rules link to.
var releasedPages = []string{"ci", "language", "monitoring", "network", "operations", "recovery", "troubleshooting", "upgrading"}

// TestNamedPagesExist checks the pages that today's source and the released programs refer to.
func TestNamedPagesExist(t *testing.T) {
	namedBy := map[string]string{}
	pagePath := regexp.MustCompile(`docs/[\w/-]+\.md`)
	for _, dir := range []string{"cluster", "cmd", "examples", "hcl", "node", "planner"} {
		err := fs.WalkDir(os.DirFS(root), dir, func(path string, d fs.DirEntry, err error) error {
			if err != nil || !d.Type().IsRegular() || strings.Contains(path, "/testdata/") {
				return err
			}
			for _, page := range pagePath.FindAllString(readPage(t, path), -1) {
				namedBy[page] = path
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if len(namedBy) == 0 {
		t.Fatal("the source names no page")
	}
	for _, name := range releasedPages {
		namedBy["docs/"+name+".md"] = "a release"
	}
	for page, source := range namedBy {
		if _, err := os.Stat(filepath.Join(root, page)); err != nil {
			t.Errorf("%s refers to %s: %v", source, page, err)
		}
	}
}
