package storage

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
)

func TestNFSArguments(t *testing.T) {
	for _, c := range []struct {
		server, path string
		options      []string
		want         []string // nil: refused
	}{
		{"nas.example", "/export/berth", nil, []string{"nas.example:/export/berth", "/mnt/v", "-o", "retry=0"}},
		{"192.0.2.7", "/a b", []string{"nfsvers=4.1", "soft"}, []string{"192.0.2.7:/a b", "/mnt/v", "-o", "retry=0,nfsvers=4.1,soft"}},
		{"2001:db8::7", "/x", nil, []string{"[2001:db8::7]:/x", "/mnt/v", "-o", "retry=0"}},
		{"[2001:db8::7]", "/x", nil, []string{"[2001:db8::7]:/x", "/mnt/v", "-o", "retry=0"}},
		{"-osuid", "/x", nil, nil},
		{"", "/x", nil, nil},
		{"nas/other", "/x", nil, nil},
		{"nas,suid", "/x", nil, nil},
		{"nas", "x", nil, nil},
		{"nas", "/x\n", nil, nil},
		{"nas", "/x", []string{"soft,suid"}, nil},
		{"nas", "/x", []string{""}, nil},
	} {
		got, err := nfsArguments(&object.NFSStorage{Server: c.server, Path: c.path, Options: c.options}, "/mnt/v")
		if !slices.Equal(got, c.want) || (err == nil) != (c.want != nil) {
			t.Errorf("%s:%s %q: %q, %v; want %q", c.server, c.path, c.options, got, err, c.want)
		}
	}
}

// A failed mount blames the kernel only if it has no NFS, not if the module has yet to be loaded. The real mount
// program of NFS asks the kernel, as this one does. Without the option addr, a kernel with NFS refuses the mount too.
func TestKernelWithoutNFS(t *testing.T) {
	asRoot(t)
	mount, err := exec.LookPath("mount")
	if err != nil {
		t.Skip(err)
	}
	s, dir := open(t)
	tools := t.TempDir()
	script := "#!/bin/sh\necho \"$@\" > " + dir + "/arguments\nexec " + mount + " -i -t nfs \"$@\"\n"
	if err := os.WriteFile(filepath.Join(tools, mountNFS), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", tools)
	v := volume("files", func(v *object.PodVolume) {
		v.Source.Remote, v.Source.NFS = true, &object.NFSStorage{Server: "127.0.0.1", Path: "/export"}
	})
	_, err = s.Attach(t.Context(), "pod1", v)
	want := "cannot mount 127.0.0.1:/export"
	if errors.Is(unix.Mount("", t.TempDir(), "nfs", 0, ""), unix.ENODEV) {
		want = "the kernel of this node does not support NFS"
	}
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the error is %v, want %q", err, want)
	}
	wantFile(t, filepath.Join(dir, "arguments"), "127.0.0.1:/export "+filepath.Join(s.mounts, v.Source.ID)+" -o retry=0\n")
	if err := s.Release("pod1"); err != nil { // its pod can be deleted
		t.Error(err)
	}
}

// With a program that mounts something in place of an export, the rest is as it will be.
func TestNFSVolume(t *testing.T) {
	asRoot(t)
	s, dir := open(t)
	tools, export := t.TempDir(), t.TempDir()
	mount, err := exec.LookPath("mount")
	if err != nil {
		t.Skip(err)
	}
	script := "#!/bin/sh\nexec " + mount + " --bind " + export + " \"$2\"\n"
	if err := os.WriteFile(filepath.Join(tools, mountNFS), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", tools+":"+os.Getenv("PATH"))
	v := volume("files", func(v *object.PodVolume) {
		v.Source.Remote, v.Source.NFS = true, &object.NFSStorage{Server: "127.0.0.1", Path: "/export"}
	})
	write(t, filepath.Join(s.mustAttach(t, "pod1", v), "file"), "text")
	wantFile(t, filepath.Join(export, v.Source.ID, "file"), "text")
	if err := s.Release("pod1"); err != nil {
		t.Fatal(err)
	}
	if is, err := s.Measure(t.Context(), &v.Source); err != nil || is.Used < 4096 {
		t.Errorf("%+v, %v", is, err)
	}
	if _, ok := s.Attached("", v); ok {
		t.Error("measuring has left it mounted")
	}
	nas := &object.VolumeClass{Meta: object.Meta{Name: "nas"}, Spec: object.VolumeClassSpec{NFS: v.Source.NFS}}
	if room, trouble := s.Room([]*object.VolumeClass{nas}); room["nas"] < mib {
		t.Errorf("%v, %v", room, trouble)
	}
	if have := names(t, filepath.Join(dir, "run", "volumes")); have != probeOf(v.Source.NFS) {
		t.Errorf("mounted: %s", have)
	}
	s.Room(nil)
	if have := names(t, filepath.Join(dir, "run", "volumes")); have != "" {
		t.Errorf("the class is gone, and mounted: %s", have)
	}
	if err := s.Do(t.Context(), &v.Source, &object.VolumeTask{ID: "1", Do: object.VolumePurge}); err != nil {
		t.Fatal(err)
	}
	if have := names(t, export); have != "" {
		t.Errorf("purged, and there is %s", have)
	}
	part := volume("part", func(v *object.PodVolume) {
		v.Source.Remote, v.Source.Imported, v.Source.Path, v.Source.NFS = true, true, "/srv/db", &object.NFSStorage{Server: "127.0.0.1", Path: "/export"}
	})
	if err := os.MkdirAll(filepath.Join(export, "srv", "db"), 0o755); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(export, "srv", "db", "rows"), "old")
	wantFile(t, filepath.Join(s.mustAttach(t, "pod2", part), "rows"), "old")
}
