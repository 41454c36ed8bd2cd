package hcl

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/berthdev/berth/hcl/internal/limit"
)

// ReadFile works like os.ReadFile, but refuses what is too large for a configuration before it fills the memory.
func ReadFile(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	most := int64(limit.MaxSource)
	if !info.Mode().IsRegular() { // its size is unknown
		most = limit.MaxText
	}
	if info.Size() > most {
		return nil, errTooLarge(name, most)
	}
	text := bytes.NewBuffer(make([]byte, 0, info.Size()+bytes.MinRead))
	size, err := text.ReadFrom(io.LimitReader(f, most+1))
	if size > most {
		return nil, errTooLarge(name, most)
	}
	return text.Bytes(), err
}

func errTooLarge(name string, most int64) error {
	return &fs.PathError{Op: "read", Path: name, Err: fmt.Errorf("the file exceeds the limit of %d MiB; check that it is the right file, or split it", most>>20)}
}
