package client

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestViaStaysOutOfTheFileThatReleasesRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "config")
	for _, hosts := range [][]string{{"ops@a", "ops@b"}, {"ops@c"}, nil} {
		written := File{Clusters: map[string]Context{"shop": {Via: hosts}, "other": {}}}
		if err := written.Write(path); err != nil {
			t.Fatal(err)
		}
		if text, err := os.ReadFile(path); err != nil || bytes.Contains(text, []byte("via")) {
			t.Errorf("released clients would refuse %s (%v)", text, err)
		}
		read, err := ReadFile(path)
		if err != nil || !slices.Equal(read.Clusters["shop"].Via, hosts) || read.Clusters["other"].Via != nil {
			t.Errorf("wrote %v, and read %+v (%v)", hosts, read, err)
		}
	}
}
