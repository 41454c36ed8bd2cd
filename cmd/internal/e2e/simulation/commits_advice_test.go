package simulation

import (
	"errors"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

var (
	advisedBlocks = regexp.MustCompile(`(?:(?:moved|import|removed) \{[^{}]*\}\n?)+`)
	movedBlock    = regexp.MustCompile(`moved \{[^{}]*\}`)
	advisedStack  = regexp.MustCompile(`add to the stack ([\w-]+):\s*$`)
	// generatedLabel matches the part of a block's label that all its names have.
	generatedLabel = regexp.MustCompile(`(?:set|resource|deployment|pod|job)(\d+)`)
)

// planWithAdvice plans a commit, and pastes what the errors print into a copy of it until there is a plan.
func (p *pipeline) planWithAdvice(c *gitCommit) *proposal {
	amended := &gitCommit{id: c.id, texts: map[string]files{}}
	for stack, texts := range c.texts {
		amended.texts[stack] = maps.Clone(texts)
	}
	for seen := map[string]bool{}; p.failure == nil; {
		x, err := p.planCommit(amended, p.environment, "")
		if err == nil {
			return x
		}
		if reason := reasonOf(err); seen[reason] {
			p.require("the advice of a refusal works", errors.New(reason))
		} else if seen[reason] = true; !p.followRefusal(amended, err) {
			p.require("a commit is refused only to protect data, with the block to add", errors.New(reason))
		}
	}
	return nil
}

// followRefusal follows the advice of the first error, and reports whether it has any.
func (p *pipeline) followRefusal(c *gitCommit, err error) bool {
	e, ok := errors.AsType[*object.Error](err)
	if !ok || !e.Diagnostics.HasErrors() {
		return false
	}
	d := e.Diagnostics[slices.IndexFunc(e.Diagnostics, func(d object.Diagnostic) bool { return d.Severity == object.SeverityError })]
	if d.Summary != "Volume would start empty" || d.Range == nil {
		return false
	}
	stack, _, _ := strings.Cut(filepath.ToSlash(strings.TrimPrefix(d.Range.File, p.masters.directory))[1:], "/")
	choices := advisedBlocks.FindAllStringIndex(d.Detail, -1)
	if len(choices) == 0 {
		return false
	}
	choice, apps := choices[0], appsIn(d.Detail)
	if len(apps) > 1 { // two unrelated workloads only happen to use the same path
		choice = choices[len(choices)-1]
	}
	if named := advisedStack.FindStringSubmatch(d.Detail[:choice[0]]); named != nil {
		stack = named[1]
	}
	if c.texts[stack] == nil {
		return false
	}
	blocks := d.Detail[choice[0]:choice[1]]
	if strings.HasPrefix(blocks, "moved") && strings.Contains(d.Detail, "delete the moved blocks") {
		c.texts[stack]["main.hcl"] = movedBlock.ReplaceAllStringFunc(c.texts[stack]["main.hcl"], func(old string) string {
			if maps.Equal(appsIn(old), apps) {
				return ""
			}
			return old
		})
	}
	c.texts[stack]["main.hcl"] += blocks + "\n"
	if strings.HasPrefix(blocks, "removed") || strings.Contains(blocks, "empty = true") {
		p.counts["fresh start confirmed"]++
		maps.DeleteFunc(p.markers, func(at dataPlace, _ marker) bool { return apps[at.app] })
	} else {
		p.counts["data taken along"]++
	}
	return true
}

// appsIn returns the values of the label app of the generated workloads that a text names.
func appsIn(text string) map[string]bool {
	apps := map[string]bool{}
	for _, m := range generatedLabel.FindAllStringSubmatch(text, -1) {
		apps["app"+m[1]] = true
	}
	return apps
}
