package scaffold

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/hcl"
)

func TestNamesAndMasters(t *testing.T) {
	for flags, want := range map[string]string{ // a star marks a master
		"ops@a":                           "a*",
		"ops@a ops@b":                     "a* b",
		"a b c d":                         "a* b* c* d",
		"root@192.0.2.1 root@2001:db8::1": "machine-192-0-2-1* machine-2001-db8-1",
		"web.eu.example web.us.example":   "web* web-us-example",
		"My_Alias db=ops@192.0.2.1":       "my-alias* db",
		"ops@a:2201 ssh://ops@a:2202":     "a* a-2202",
	} {
		dir := t.TempDir()
		file, err := Setup{Machines: strings.Fields(flags)}.File("0.2.0-dev.1+abc")
		if err == nil {
			err = Write(dir, []File{file})
		}
		loaded, diags := hcl.LoadMachines(filepath.Join(dir, MachinesDir), hcl.Options{})
		if loaded == nil {
			t.Fatal(flags, err, diags)
		}
		var got []string
		for _, m := range loaded.Machines {
			if m.Master {
				m.Name += "*"
			}
			got = append(got, m.Name)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %v, want %s", flags, got, want)
		}
	}
}
