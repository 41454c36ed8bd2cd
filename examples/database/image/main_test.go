package main

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestLayoutsOfPackages(t *testing.T) {
	if _, err := exec.LookPath("apt-get"); err != nil {
		t.Skip("apt-get is not installed")
	}
	for name, files := range map[string]map[string]string{
		"Debian 12": {"busybox-static": "bin/busybox", "libc": "lib64/ld.so", "liba": "lib/a.so", "libb": "usr/lib/b.so"},
		"Debian 13": {"busybox-static": "usr/bin/busybox", "libc": "usr/lib64/ld.so", "liba": "usr/lib/a.so", "libb": "usr/lib/b.so"},
		"mixed":     {"busybox-static": "usr/bin/busybox", "libc": "usr/lib64/ld.so", "liba": "usr/lib/a.so", "libb": "lib/b.so"},
	} {
		t.Run(name, func(t *testing.T) {
			offerPackages(t, files)
			root := t.TempDir()
			run(t, "sh", "-c", unpack, "unpack", t.TempDir(), root, "busybox-static", "libc", "liba", "libb")
			for _, path := range []string{"bin/busybox", "lib64/ld.so", "lib/a.so", "lib/b.so", "usr/lib/a.so", "usr/lib/b.so"} {
				if _, err := os.Stat(filepath.Join(root, path)); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

// offerPackages makes apt use only a local repository, whose packages have one file each.
func offerPackages(t *testing.T, files map[string]string) {
	t.Helper()
	dir := t.TempDir()
	var index strings.Builder
	for name, file := range files {
		control := "Package: " + name + "\nVersion: 1\nArchitecture: all\nMaintainer: test\nDescription: test\n"
		source := filepath.Join(dir, name)
		writeFile(t, filepath.Join(source, "DEBIAN/control"), control)
		writeFile(t, filepath.Join(source, file), name)
		run(t, "dpkg-deb", "--nocheck", "-Znone", "--build", source)
		deb, err := os.ReadFile(source + ".deb")
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&index, "%sFilename: ./%s.deb\nSize: %d\nSHA256: %x\n\n", control, name, len(deb), sha256.Sum256(deb))
	}
	for path, text := range map[string]string{
		"Packages":               index.String(),
		"apt.conf":               fmt.Sprintf("Dir %q;\nDir::Cache %[1]q;\nDir::State::status \"/dev/null\";\n", dir),
		"etc/apt/sources.list":   "deb [trusted=yes] copy:" + dir + " ./\n",
		"var/lib/apt/lists/lock": "",
	} {
		writeFile(t, filepath.Join(dir, path), text)
	}
	t.Setenv("APT_CONFIG", filepath.Join(dir, "apt.conf"))
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func run(t *testing.T, program string, args ...string) {
	t.Helper()
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", program, err, out)
	}
}
