package consensus

import (
	"bytes"
	"io"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/berthdev/berth/cluster/object"
)

// FuzzApply applies two entries whose checksums are right, whatever is in them, and takes
// a snapshot of what they made.
func FuzzApply(f *testing.F) {
	c := create(configMap("a", "1"))
	data, err := encodeChangeset(&c)
	if err != nil {
		f.Fatal(err)
	}
	id := stageID{1}
	batch := batchEntry([][]byte{data})
	part, commit := partEntry(id, 0, data), stageEntry(whatCommit, id, 1)
	body := func(entry []byte) []byte { return entry[entryHeader:] }
	f.Add(byte(whatBatch), body(batch), byte(whatBatch), body(batch))
	f.Add(byte(whatPart), body(part), byte(whatCommit), body(commit))
	f.Add(byte(whatPart), body(part), byte(whatDrop), body(commit))
	f.Add(byte(whatPart), body(partEntry(id, 1000, nil)), byte(whatCommit), body(stageEntry(whatCommit, id, 1001)))
	f.Add(byte(whatBatch), []byte{3, 1, 2, 3}, byte('?'), []byte{})
	f.Add(byte(whatBatch), []byte{255, 255, 255, 255, 255, 255, 255, 255, 255, 1}, byte(whatPart), id[:])
	f.Fuzz(func(t *testing.T, what1 byte, payload1 []byte, what2 byte, payload2 []byte) {
		failed := false
		m := newFSM(10, func(error) { failed = true })
		for i, data := range [][]byte{seal(append(newEntry(what1, 0), payload1...)), seal(append(newEntry(what2, 0), payload2...))} {
			m.Apply(&raft.Log{Index: uint64(i + 1), Term: 1, Data: data})
		}
		if _, err := m.Snapshot(); (err != nil) != failed {
			t.Fatalf("the master has failed: %v, its snapshot: %v", failed, err)
		}
		if !failed {
			throughSnapshot(t, m)
		}
	})
}

func FuzzReadImage(f *testing.F) {
	m := newFSM(10, func(err error) { f.Fatal(err) })
	c := create(configMap("a", "1"))
	data, err := encodeChangeset(&c)
	if err != nil {
		f.Fatal(err)
	}
	m.Apply(&raft.Log{Index: 1, Term: 1, Data: batchEntry([][]byte{data})})
	m.Apply(&raft.Log{Index: 2, Term: 1, Data: partEntry(stageID{1}, 0, data)})
	s, err := m.Snapshot()
	if err != nil {
		f.Fatal(err)
	}
	var b bytes.Buffer
	if err := s.(*ownImage).image.write(&b); err != nil {
		f.Fatal(err)
	}
	f.Add(b.Bytes())
	f.Add(b.Bytes()[:b.Len()/2])
	f.Add([]byte{entryVersion, 0xff, 0xff, 0xff, 0xff, 0x0f})
	f.Add([]byte{byte(object.Format + 1)})
	f.Fuzz(func(t *testing.T, b []byte) {
		m := newFSM(10, func(error) {})
		if m.Restore(io.NopCloser(bytes.NewReader(b))) == nil {
			throughSnapshot(t, m)
		}
	})
}
