package storage

import (
	"bytes"
	"encoding/gob"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// TestReleasedVolume opens a volume that a node of each release has stored, with a snapshot beside it,
// and the archive that berth volume snapshot --to has written. Each has another day in a file.
func TestReleasedVolume(t *testing.T) {
	for _, commit := range []string{"e9513fc4", "764d9572", "2c9ac99f", "ef38018e", "154a64ea"} {
		t.Run(commit, func(t *testing.T) { openReleasedVolume(t, commit) })
	}
}

func openReleasedVolume(t *testing.T, commit string) {
	dir := t.TempDir()
	if out, err := exec.Command("tar", "-xzf", "../../cmd/internal/e2e/released/testdata/"+commit+".tgz", "-C", dir, "./node", "./objects.json", "./volume.tar").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var stored struct{ Pods []*object.Pod }
	b, err := os.ReadFile(filepath.Join(dir, "objects.json"))
	check(err)
	check(json.Unmarshal(b, &stored))
	i := slices.IndexFunc(stored.Pods, func(p *object.Pod) bool { return p.Name == "db-0" })
	if i < 0 {
		t.Fatal("there is no pod db-0")
	}
	volume := &stored.Pods[i].Spec.Volumes[0]
	volume.InUse = true // missing data is an error
	s := reopen(t, filepath.Join(dir, "node", "agent"))
	holds := func(want string) {
		t.Helper()
		data, err := s.Attach(t.Context(), "db-0", volume)
		check(err)
		if got, err := os.ReadFile(filepath.Join(data, "latest")); string(got) != want+"\n" { // a link to rows/day
			t.Errorf("the volume holds %q, want %s: %v", got, want, err)
		}
		check(s.Release("db-0"))
	}
	asked := time.Now()
	restore := func(snapshot string) {
		t.Helper()
		asked = asked.Add(time.Second) // tasks of the same time are repetitions
		check(s.Do(t.Context(), &volume.Source, &object.VolumeTask{ID: snapshot, Do: object.VolumeRestore, Snapshot: snapshot, Asked: asked}))
	}

	holds("wednesday")
	restore("monday")
	holds("monday")

	asRoot(t) // the files in the archive belong to root
	archive, err := os.Open(filepath.Join(dir, "volume.tar"))
	check(err)
	defer archive.Close()
	check(s.WriteArchive(t.Context(), &volume.Source, "archived", archive))
	restore("archived")
	holds("tuesday")
}

// TestReleasedMove reads the first round of a volume's move between nodes of each release that has moves.
// cmd/internal/e2e/released/testdata/record.sh records it.
func TestReleasedMove(t *testing.T) {
	files, _ := filepath.Glob("testdata/move-*.in")
	if len(files) == 0 {
		t.Fatal("testdata has no recording")
	}
	for _, file := range files {
		rewriteGob[request](t, file)
		answers := rewriteGob[answer](t, strings.TrimSuffix(file, ".in")+".out")
		if len(answers) != 2 || answers[0].Path != "file" || !answers[1].End || answers[1].Summary.Used == 0 || len(answers[1].Summary.Snapshots) == 0 {
			t.Errorf("%s: the answers are %+v, want one file and a summary with a snapshot", file, answers)
		}
	}
}

// rewriteGob returns the values of a recorded stream. gob matches fields by name and drops the others without an
// error, so it also checks that writing the values again gives all names of the recording.
func rewriteGob[T request | answer](t *testing.T, file string) (values []T) {
	recorded, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if _, stream, upgraded := bytes.Cut(recorded, []byte("\r\n\r\n")); upgraded {
		recorded = stream
	}
	var written bytes.Buffer
	in := bytes.NewReader(recorded)
	for decoder, encoder := gob.NewDecoder(in), gob.NewEncoder(&written); in.Len() > 0; {
		var v T
		if err := errors.Join(decoder.Decode(&v), encoder.Encode(&v)); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		values = append(values, v)
	}
	for _, name := range regexp.MustCompile(`(?s).[A-Z][a-z]\w+\x01`).FindAll(recorded, -1) { // with its length before it
		if !bytes.Contains(written.Bytes(), name) {
			t.Errorf("%s: the name %q is gone", file, name)
		}
	}
	return values
}
