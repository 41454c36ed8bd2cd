package view

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/viewtest"
)

// screen draws what a terminal of a size shows of a stream, and counts the lines that have
// scrolled off its top.
func screen(t *testing.T, text string, width, height int) (lines []string, scrolled int) {
	t.Helper()
	lines, row, column := []string{""}, 0, 0
	for len(text) > 0 {
		var up int
		switch n, _ := fmt.Sscanf(text, "\x1b[%dA", &up); {
		case n == 1:
			if up > row {
				t.Fatalf("the cursor goes %d lines up, and stands on line %d", up, row)
			}
			row -= up
			text = strings.TrimPrefix(text[strings.Index(text, "A")+1:], "\x1b[1G")
			column = 0
		case strings.HasPrefix(text, "\x1b[K"):
			lines[row], text = lines[row][:column], text[3:]
		case strings.HasPrefix(text, "\x1b[J"):
			if row == 0 && column == 0 {
				t.Error("the whole screen is cleared, which some terminals keep for scrolling back")
			}
			lines, text = lines[:row+1], text[3:]
		case text[0] == '\n':
			text, column = text[1:], 0
			if row++; row == len(lines) {
				lines = append(lines, "")
			}
			if row == height {
				lines, row, scrolled = lines[1:], row-1, scrolled+1
			}
		default:
			end := strings.IndexAny(text, "\x1b\n")
			if end < 0 {
				end = len(text)
			}
			lines[row], column = lines[row]+text[:end], column+end
			text = text[end:]
			if display.Cells(lines[row]) > width {
				t.Errorf("a line wraps at %d columns: %q", width, lines[row])
			}
			text = strings.TrimPrefix(text, "\x1b[0m")
		}
	}
	return lines, scrolled
}

func TestProgressFitsTheTerminal(t *testing.T) {
	for _, size := range [][2]int{{80, 24}, {40, 10}, {200, 50}, {20, 3}} {
		width, height := size[0], size[1]
		t.Run(fmt.Sprint(width, "x", height), func(t *testing.T) {
			var out bytes.Buffer
			g := NewProgress(&out, display.Options{TTY: true})
			g.Resize(width, height)
			rev := &object.Revision{Meta: object.Meta{Kind: object.KindRevision, Name: "shop-3"}, Spec: object.RevisionSpec{Stack: "shop", Number: 3, Waves: 3, Time: viewtest.Now}}
			rev.Status.Phase = object.RevisionRunning
			var objects []object.Object
			for i := range 45 {
				d := viewtest.Deployment("web:2", 3)
				d.Name = fmt.Sprintf("很长的名字-%02d-%s", i, strings.Repeat("x", i))
				d.Version = 7
				d.Status = object.DeploymentStatus{Observed: 7, Phase: object.RolloutProgressing, Updated: 1, Ready: 3}
				objects = append(objects, d)
				rev.Spec.Changes = append(rev.Spec.Changes, object.RevisionChange{Ref: d.Ref(), Op: object.OpUpdate, Wave: 1 + i/15})
			}
			failed := objects[20].(*object.Deployment)
			failed.Status.Phase, failed.Status.Message = object.RolloutFailed, "bad image"
			for wave := 1; wave <= 3; wave++ {
				rev.Status.Wave = wave
				if err := g.Update(Rollout{Revision: rev, Objects: objects, Now: viewtest.Now.Add(time.Duration(wave) * time.Second)}); err != nil {
					t.Fatal(err)
				}
			}
			lines, scrolled := screen(t, out.String(), width, height)
			if all := strings.Join(lines, "\n"); scrolled > 0 || len(lines) > height || height > 3 && (!strings.Contains(all, "✗") || strings.Contains(all, "more: ") != (height < 50)) {
				t.Errorf("%d lines have scrolled off; the screen has\n%s", scrolled, all)
			}
			rev.Status.Phase, rev.Status.Ended = object.RevisionHealthy, viewtest.Now.Add(9*time.Second)
			if err := g.Update(Rollout{Revision: rev, Objects: objects, Now: viewtest.Now.Add(9 * time.Second)}); err != nil {
				t.Fatal(err)
			}
			if lines, _ := screen(t, out.String(), width, 1000); strings.Count(strings.Join(lines, "\n"), "✓") != len(objects) {
				t.Errorf("the last picture is not complete:\n%s", strings.Join(lines, "\n"))
			}
		})
	}
}

// A terminal that has become narrower has wrapped what stands on it.
func TestProgressFollowsTheTerminal(t *testing.T) {
	var out bytes.Buffer
	g := NewProgress(&out, display.Options{TTY: true})
	g.Resize(80, 24)
	g.drawn = g.p.Redraw(g.drawn, []string{strings.Repeat("a", 70), "b", ""})
	g.Resize(40, 24)
	out.Reset()
	g.drawn = g.p.Redraw(g.drawn, []string{"c"})
	if want := "\x1b[4A\x1b[1G\x1b[Kc\n\x1b[J"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

// In a log, a revision of many objects has two lines for each, and one every ten seconds.
func TestProgressOfManyObjectsInALog(t *testing.T) {
	var out bytes.Buffer
	g := NewProgress(&out, display.Options{})
	rev := &object.Revision{Meta: object.Meta{Kind: object.KindRevision, Name: "shop-3"}, Spec: object.RevisionSpec{Stack: "shop", Number: 3, Waves: 1, Time: viewtest.Now}}
	rev.Status.Phase, rev.Status.Wave = object.RevisionRunning, 1
	const objects, seconds = 27, 30
	for i := range seconds + 1 {
		var list []object.Object
		rev.Spec.Changes = nil
		for k := range objects {
			d := viewtest.Deployment("web:2", 30)
			d.Name, d.Version = fmt.Sprint("web-", k), 7
			d.Status = object.DeploymentStatus{Observed: 7, Phase: object.RolloutProgressing, Updated: i, Ready: 3}
			if i == seconds {
				d.Status.Phase = object.RolloutStable
			}
			list = append(list, d)
			rev.Spec.Changes = append(rev.Spec.Changes, object.RevisionChange{Ref: d.Ref(), Op: object.OpUpdate, Wave: 1})
			rev.Status.Opened = append(rev.Status.Opened, d.Ref())
		}
		if err := g.Update(Rollout{Revision: rev, Objects: list, Now: viewtest.Now.Add(time.Duration(i) * time.Second)}); err != nil {
			t.Fatal(err)
		}
	}
	if n := strings.Count(out.String(), "\n"); n != 2*objects+2 || !strings.Contains(out.String(), "0 of 27 objects done [10s elapsed]") {
		t.Errorf("%d lines:\n%s", n, out.String())
	}
}

func TestLastPictureAppearsOnce(t *testing.T) {
	var out bytes.Buffer
	g := NewProgress(&out, display.Options{TTY: true})
	for _, phase := range []object.RevisionPhase{object.RevisionPaused, object.RevisionPaused, object.RevisionHealthy, object.RevisionHealthy} {
		if err := g.Update(Rollout{Revision: viewtest.Revision(phase)}); err != nil {
			t.Fatal(err)
		}
	}
	if strings.Count(out.String(), "Rollout of") != 2 {
		t.Error(out.String())
	}
}
