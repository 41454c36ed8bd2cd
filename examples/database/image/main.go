// Command image creates an image archive from Debian packages, for `berth image import`. It needs
// no registry and installs nothing on this machine. The image has busybox as its shell, and its
// entrypoint runs a script. The command prints the path of the archive.
//
//	image -tag shop/postgres:1 -user 999:999 -signal SIGINT postgresql
//
//tier:long
package main

import (
	"crypto/sha256"
	_ "embed"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/node/ociarchive"
)

//go:embed unpack.sh
var unpack string

func main() {
	log.SetFlags(0)
	config := ociarchive.Config{Entrypoint: []string{"/bin/sh", "-c"}, Files: map[string][]byte{
		"/etc/passwd": []byte("root:x:0:0::/:/bin/sh\nwww-data:x:33:33::/:/bin/sh\npostgres:x:999:999::/:/bin/sh\nredis:x:998:998::/:/bin/sh\n"),
		"/etc/group":  []byte("root:x:0:\nwww-data:x:33:\npostgres:x:999:\nredis:x:998:\n"),
	}}
	tag := flag.String("tag", "", "name of the image")
	suite := flag.String("suite", "", "Debian release, such as trixie, from which to take the packages with all their dependencies")
	cache := flag.String("cache", "bin/debian", "directory for cached packages and archives")
	flag.StringVar(&config.User, "user", "", "UID:GID for its programs")
	flag.StringVar(&config.StopSignal, "signal", "", "stop signal")
	flag.Func("file", "PATH=FILE: a file of this machine to add to the image; repeatable", func(s string) error {
		path, file, _ := strings.Cut(s, "=")
		b, err := os.ReadFile(file)
		config.Files[path] = b
		return err
	})
	flag.Func("env", "NAME=VALUE: an environment variable; repeatable", func(s string) error {
		config.Env = append(config.Env, s)
		return nil
	})
	flag.Func("entrypoint", "the words of another entrypoint than /bin/sh -c", func(s string) error {
		config.Entrypoint = strings.Fields(s)
		return nil
	})
	flag.Parse()
	if *tag == "" || flag.NArg() == 0 {
		log.Fatal("usage: image -tag NAME:TAG [flags] PACKAGE...")
	}
	dir, err := filepath.Abs(*cache)
	if err != nil {
		log.Fatal(err)
	}
	archive := filepath.Join(dir, fmt.Sprintf("%x.tar", sha256.Sum256(fmt.Appendf(nil, "%s %s %s %q %+v", unpack, *suite, *tag, flag.Args(), config))))
	if _, err := os.Stat(archive); err != nil {
		if err := write(archive, dir, *suite, *tag, config, flag.Args()); err != nil {
			log.Fatalf("image %s: %v", *tag, err)
		}
	}
	fmt.Println(archive)
}

// write creates the archive atomically.
func write(archive, cache, suite, tag string, config ociarchive.Config, packages []string) error {
	root, err := os.MkdirTemp("", "image")
	if err != nil {
		return err
	}
	defer os.RemoveAll(root)
	config.Root = filepath.Join(root, "root")
	script := exec.Command("/bin/sh", append([]string{"-c", unpack, "unpack", cache, config.Root, "busybox-static"}, packages...)...)
	script.Env = append(os.Environ(), "DEBIAN_SUITE="+suite)
	script.Stderr = os.Stderr
	if err := script.Run(); err != nil {
		return fmt.Errorf("cannot unpack %s: %w", strings.Join(packages, " "), err)
	}
	busybox := filepath.Join(config.Root, "bin/busybox")
	if err := os.Symlink("busybox", filepath.Join(config.Root, "bin/sh")); err != nil {
		return err
	}
	return durable.Write(archive, 0o600, func(w io.Writer) error { return ociarchive.Write(w, tag, busybox, config) })
}
