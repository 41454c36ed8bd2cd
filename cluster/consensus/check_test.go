package consensus

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// Random damage rarely hits the few bytes that hold the tree together, and bbolt panics
// when they contradict each other. So each of them is changed here: the header of every
// page, and the elements and keys of the branch pages.
//
//tier:long
func TestDamageToTheTreeIsAnswered(t *testing.T) {
	const keySize = 8 // The key of a log entry is its index.
	good, _ := diskWithLog(t)
	dir := ramDir(t)
	refused := 0
	for page := 2 * os.Getpagesize(); page < len(good); page += os.Getpagesize() {
		flags, count := binary.NativeEndian.Uint16(good[page+8:]), int(binary.NativeEndian.Uint16(good[page+10:]))
		end := page + boltPageHeader
		switch flags {
		case boltBranch:
			end += count * (boltElement + keySize)
		case boltLeaf:
		default:
			continue
		}
		for at := page; at < end; at++ {
			for _, value := range []byte{0, good[at] + 1, good[at] - 1} {
				if value == good[at] {
					continue
				}
				damaged := slices.Clone(good)
				damaged[at] = value
				if err := os.WriteFile(filepath.Join(dir, LogFile), damaged, 0o600); err != nil {
					t.Fatal(err)
				}
				if disk, err := openStorage(&Config{Storage: Disk(dir), Logger: discard}); err != nil {
					refused++
				} else {
					disk.close()
				}
			}
		}
	}
	if refused == 0 {
		t.Fatal("no damage was refused")
	}
}
