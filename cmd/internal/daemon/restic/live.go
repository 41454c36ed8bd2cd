package restic

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// hasVanished reports whether restic has failed to save an item below dir only because a pod has removed it meanwhile,
// or has put something else in its place. restic 0.14 often does not name the cause, so this looks at the item itself.
func hasVanished(dir, item string, began time.Time) bool {
	name, ok := strings.CutPrefix(item, dir+"/")
	if !ok { // depending on its step, restic names the path on the disk or that in the snapshot
		name, ok = strings.CutPrefix(strings.TrimPrefix(item, "/"), filepath.Base(dir)+"/")
	}
	if !ok || strings.ContainsRune(name, '\uFFFD') { // restic has replaced bytes of the name, so it cannot be found
		return false
	}
	path := filepath.Join(dir, name)
	info, err := os.Lstat(path)
	if err != nil {
		return isGone(err)
	}
	if changeTime(info).Before(began.Add(-time.Second)) { // it has been there all the time
		return false
	}
	err = readWhole(path, info)
	return err == nil || isGone(err)
}

func isGone(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

func readWhole(path string, info fs.FileInfo) error {
	if !info.IsDir() && !info.Mode().IsRegular() {
		return nil
	}
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // it may have become a named pipe
	if err != nil {
		return err
	}
	defer f.Close()
	if info.IsDir() {
		_, err = f.Readdirnames(0)
	} else {
		_, err = io.Copy(io.Discard, io.LimitReader(f, info.Size()+1))
	}
	return err
}
