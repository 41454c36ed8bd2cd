package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
)

// superblock has the size and the free space in the superblock of a file system.
type superblock struct{ size, free int64 }

// readSuperblock reads the superblock of an ext4 file system. The free space is accurate only while
// it is not mounted.
func readSuperblock(file string) (superblock, error) {
	f, err := os.Open(file)
	if err != nil {
		return superblock{}, err
	}
	defer f.Close()
	b := make([]byte, 1024)
	if _, err := f.ReadAt(b, 1024); err != nil && !errors.Is(err, io.EOF) {
		return superblock{}, err
	}
	if slices.Max(b) == 0 {
		return superblock{}, emptiedError(file)
	}
	const magic, many = 0xEF53, 0x80 // many: more blocks than 32 bits can count
	word := func(at int) int64 { return int64(binary.LittleEndian.Uint32(b[at:])) }
	if binary.LittleEndian.Uint16(b[0x38:]) != magic || word(0x18) > 6 {
		return superblock{}, fmt.Errorf("the ext4 file system in %s is damaged; repair it with e2fsck, or restore a snapshot", file)
	}
	blocks, free := word(0x4), word(0xC)
	if word(0x60)&many != 0 {
		blocks, free = blocks|word(0x150)<<32, free|word(0x158)<<32
	}
	return superblock{size: blocks << (10 + word(0x18)), free: free << (10 + word(0x18))}, nil
}
