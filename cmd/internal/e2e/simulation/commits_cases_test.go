package simulation

import (
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
)

// TestCommitCases runs the histories in testdata/commits/*.txtar against the invariants of TestCommits. A file
// COMMIT/STACK has the blocks of a stack in a commit, and COMMIT/STACK/PATH is another file of it. Each line is one of:
//
//	deploy COMMIT...  deploy each of them, with the blocks that its plan asks for
//	crash COMMIT      deploy it with a last stack that crashes
//	rollback NUMBER   return to a release; no guard may refuse that
//	as team           continue in the environment of the team, to which an earlier commit has given a grant
//	exceed grant      let the team ask for what belongs to the production environment
//
// The file of the stack platform has only the version for platformFiles. No case may have to confirm that a
// workload starts without its data.
//
//tier:long
func TestCommitCases(t *testing.T) {
	paths, err := filepath.Glob("testdata/commits/*.txtar")
	if err != nil || len(paths) == 0 {
		t.Fatal("no cases found: ", err)
	}
	c := newClusters(t)
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txtar"), func(t *testing.T) {
			archive, err := txtar.ParseFile(path)
			if err != nil {
				t.Fatal(err)
			}
			d := newDice(0, 0, 1)
			p := c.newPipeline(c.newWorld(c.live, d), d, productionName)
			for line := range strings.Lines(string(archive.Comment)) {
				words := strings.Fields(line)
				for i := 1; i < len(words) && words[0] != "#" && p.failure == nil; i++ {
					p.require(words[0]+" "+words[i], p.runCommand(words[0], commitIn(archive, words[i])))
				}
			}
			if p.failure != nil {
				t.Fatal(p.report())
			}
		})
	}
}

func commitIn(archive *txtar.Archive, id string) *gitCommit {
	c := &gitCommit{id: id, texts: map[string]files{}}
	for name, text := range (&script{archive: archive}).filesIn(id) {
		stack, file, nested := strings.Cut(name, "/")
		if stack == platformStack {
			version, _ := strconv.Atoi(strings.TrimSpace(text))
			c.texts[stack] = platformFiles(version)
			continue
		} else if c.texts[stack] == nil {
			c.texts[stack] = files{}
		}
		if !nested {
			file, text = "main.hcl", fmt.Sprintf("berth { stack = %q }\n", stack)+text
		}
		c.texts[stack][file] = text
	}
	return c
}

func (p *pipeline) runCommand(command string, c *gitCommit) error {
	switch command {
	case "deploy":
		if err := p.tryOnEmptyCluster(c); err != nil {
			return err
		}
		p.deploy(c)
	case "crash":
		c.texts["z"] = files{"main.hcl": "berth { stack = \"z\" }\ndeployment \"deployment1\" {\npod {\ncontainer \"main\" { image = \"app:broken\" }\n}\n}\n"}
		p.crash(c)
	case "rollback":
		if number, err := strconv.Atoi(c.id); err != nil || !p.rollBack(number) {
			return errors.Join(err, errors.New("it is refused"))
		}
	case "as":
		*p = *p.clusters.newPipeline(p.world, p.dice, teamName)
	case "exceed":
		p.exceedGrant(platformStack)
	default:
		return errors.New("there is no such command")
	}
	if p.counts["fresh start confirmed"] > 0 {
		return errors.New("the advice was to start without the data")
	}
	return nil
}
