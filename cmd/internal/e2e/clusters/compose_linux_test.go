package clusters

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/tools/txtar"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

// TestCompose runs each project under Docker Compose and, converted without an edit, under Berth. After the start, a
// crash, an update and a reboot, Berth must answer as Docker does, unless the report has named the difference.
func TestCompose(t *testing.T) {
	cache := os.Getenv("COMPOSE_CACHE")
	if cache == "" {
		t.Skip("make compose runs it")
	}
	only, err := regexp.Compile(os.Getenv("ONLY"))
	if err != nil {
		t.Fatalf("ONLY must be a regular expression: %v", err)
	}
	projects := slices.DeleteFunc(slices.Clone(composeProjects), func(p composeProject) bool { return !only.MatchString(p.name) })
	builds := only.MatchString("builds")
	if len(projects) == 0 && !builds {
		t.Fatalf("ONLY=%s matches neither builds nor a project in testdata/compose", only)
	}
	// An interrupt fails the commands, so that the test still takes Docker and the cluster down.
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	t.Cleanup(stop)
	docker := startDocker(ctx, t, cache)
	c := startReal(t, "bdc", "10.233.207.0/24", "10.136.0.0/16", "--services", "10.137.0.0/16", "--masters", "1", "--nodes", "2")
	for _, image := range composeImages(t, projects) {
		c.must(0, "image", "import", docker.image(t, image))
	}
	var all []*comparison
	for _, p := range projects {
		all = append(all, &comparison{
			composeProject: p,
			original:       &dockerProject{docker, p.write(t)},
			converted:      &convertedProject{cluster: c, builder: docker, project: p, dir: p.write(t)},
		})
	}
	for stage, name := range composeStages {
		if ctx.Err() != nil {
			t.Fatal("the test was interrupted")
		}
		if name == "reboot" {
			docker.stop(t)
			docker.start(t)
			for _, step := range []string{"stop n1", "stop n2", "stop m1", "start m1", "start n2", "start n1"} {
				c.must(0, c.dev(strings.Fields(step)...)...)
			}
		}
		var wg sync.WaitGroup
		for _, p := range all {
			wg.Go(func() {
				if len(p.oracle) == stage {
					t.Run(p.name+"/"+name+"/docker", func(t *testing.T) { p.record(t, stage) })
				}
				if len(p.oracle) > stage && p.compared == stage {
					t.Run(p.name+"/"+name+"/berth", func(t *testing.T) { p.compare(t, stage) })
				}
			})
		}
		wg.Wait()
	}
	for _, p := range all {
		if p.edit != nil && p.compared == len(composeStages) {
			t.Run(p.name+"/edit/berth", p.converted.editSource)
		}
	}
	if builds {
		t.Run("builds/builder", docker.testBuilder)
		t.Run("builds/cluster", func(t *testing.T) { builtImages(t, c, docker.env) })
	}
}

// composeRunner is a project under Docker or under Berth.
type composeRunner interface {
	start(t *testing.T)
	// crash kills the main process of a service from outside its container.
	crash(t *testing.T, service string)
	// update sets the variable RELEASE to 2.
	update(t *testing.T)
	// ask runs a script at the place that the request names.
	ask(t *testing.T, r composeRequest, script string) (string, error)
	describe(t *testing.T) string
}

// comparison is one project on both sides.
type comparison struct {
	composeProject
	original  *dockerProject
	converted *convertedProject
	oracle    [][]string // Docker's answers, by stage and request
	compared  int        // the number of stages that Berth has gone through
}

// enter begins a stage on one side. The reboot is not here, because all projects share it.
func (p *comparison) enter(t *testing.T, side composeRunner, stage int) {
	switch composeStages[stage] {
	case "start":
		side.start(t)
	case "crash":
		for _, service := range p.crash {
			side.crash(t, service)
		}
	case "update":
		side.update(t)
	}
}

// record takes Docker through a stage and keeps its answers.
func (p *comparison) record(t *testing.T, stage int) {
	p.enter(t, p.original, stage)
	var answers []string
	deadline := time.Now().Add(e2e.Patience)
	for _, r := range p.requests {
		answer, err := awaitAnswer(t, p.original, r, stage, r.docker[stage], deadline)
		if err != nil {
			t.Fatalf("the project does not work under Docker: %v\n%s", err, p.original.describe(t))
		}
		answers = append(answers, answer)
	}
	p.oracle = append(p.oracle, answers)
}

// compare takes Berth through a stage and compares its answers with Docker's.
func (p *comparison) compare(t *testing.T, stage int) {
	p.enter(t, p.converted, stage)
	deadline := time.Now().Add(e2e.Patience)
	for i, r := range p.requests {
		want := p.oracle[stage][i]
		if note := p.converted.note(r.named); note != "" && r.berth[stage] != want {
			t.Logf("%s\nDocker answers %q instead of %q, and the report says: %s", r.script, want, r.berth[stage], note)
			want = r.berth[stage]
		}
		if _, err := awaitAnswer(t, p.converted, r, stage, want, deadline); err != nil {
			t.Errorf("Berth differs from Docker: %v", err)
		}
	}
	if t.Failed() {
		t.Log(p.converted.describe(t))
	}
	p.compared++
}

// awaitAnswer repeats a request until it has given the answer three times in a row, so that a passing state does not count.
func awaitAnswer(t *testing.T, side composeRunner, r composeRequest, stage int, want string, deadline time.Time) (string, error) {
	script := fmt.Sprintf(`curl() { command curl -q -sS --noproxy '*' --connect-timeout 3 "$@"; }; STAGE=%s; %s`, composeStages[stage], r.script)
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for streak := 0; ; <-tick.C {
		out, err := side.ask(t, r, script)
		answer := strings.Join(strings.Fields(out), " ")
		if err == nil && answer == want {
			if streak++; streak == 3 {
				return answer, nil
			}
			continue
		}
		streak = 0
		if time.Now().After(deadline) || errors.Is(err, context.Canceled) {
			return answer, fmt.Errorf("%s\n got %.300q\nwant %q\nerror: %v", r.script, answer, want, err)
		}
	}
}

// write creates a copy of the project in a new git repository, and returns its directory.
func (p composeProject) write(t *testing.T) string {
	dir := filepath.Join(t.TempDir(), p.name)
	extractArchive(t, composeFile(t, p.name+".txtar"), dir)
	here := commandEnv{dir: dir}
	here.must(t, "git", "init", "-q")
	if p.ownerOnly != "" {
		here.must(t, "chmod", "600", p.ownerOnly)
	}
	return dir
}

func composeFile(t *testing.T, name string) []byte {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata/compose", name))
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// extractArchive writes the files of a txtar archive, and makes its scripts executable.
func extractArchive(t *testing.T, archive []byte, dir string) {
	for _, f := range txtar.Parse(archive).Files {
		path := filepath.Join(dir, f.Name)
		writeFile(t, path, string(f.Data))
		if bytes.HasPrefix(f.Data, []byte("#!")) {
			if err := os.Chmod(path, 0o755); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// commandEnv is the directory, the environment and the context of commands.
type commandEnv struct {
	dir string
	env []string
	ctx context.Context // optional
}

// run returns the standard output of a command. Its error includes the standard error.
func (w commandEnv) run(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(cmp.Or(w.ctx, context.Background()), 15*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "env", args...) // env searches the PATH of w.env
	var stderr strings.Builder
	cmd.Dir, cmd.Env, cmd.Stderr, cmd.WaitDelay = w.dir, w.env, &stderr, time.Minute
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

func (w commandEnv) must(t *testing.T, args ...string) string {
	t.Helper()
	out, err := w.run(args...)
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out[max(0, len(out)-2000):])
	}
	return out
}

// shell runs the script of a request behind a command that enters a container or a network namespace.
func (w commandEnv) shell(script string, enter ...string) (string, error) {
	return w.run(slices.Concat([]string{"timeout", "60"}, enter, []string{"sh", "-c", script})...)
}
