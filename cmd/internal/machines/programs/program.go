package programs

import (
	"archive/tar"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
)

// Packager is the format of a system package. The empty one stands for a plain executable.
type Packager string

// The formats, which are also the extensions of their files.
const (
	Deb Packager = "deb"
	RPM Packager = "rpm"
)

// maxSize limits downloads and unpacked programs.
const maxSize = 1 << 30

// Program is an executable or a system package on the client's disk.
type Program struct {
	Version  string
	Packager Packager
	SHA256   string // of what Open returns, in hexadecimal
	Origin   string // for messages
	Path     string

	member string // the name of the executable, if Path is an archive
}

// Open returns the content of the executable or package.
func (p *Program) Open() (io.ReadCloser, error) {
	file, err := os.Open(p.Path)
	if err != nil {
		return nil, err
	}
	if p.member == "" {
		return file, nil
	}
	content, err := findMember(file, p.member)
	if err != nil {
		file.Close()
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{content, file}, nil
}

func findMember(compressed io.Reader, name string) (io.Reader, error) {
	plain, err := gzip.NewReader(compressed)
	if err != nil {
		return nil, err
	}
	archive := tar.NewReader(io.LimitReader(plain, maxSize))
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil, fmt.Errorf("the archive has no file %s", name)
		}
		if err != nil {
			return nil, err
		}
		if header.Name == name && header.Typeflag == tar.TypeReg {
			return archive, nil
		}
	}
}

// withChecksum reads a program and sets its SHA256.
func withChecksum(p Program) (*Program, error) {
	content, err := p.Open()
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", p.Origin, err)
	}
	defer content.Close()
	if p.SHA256, err = checksum(content); err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", p.Origin, err)
	}
	return &p, nil
}

func checksum(content io.Reader) (string, error) {
	hash := sha256.New()
	_, err := io.Copy(hash, content)
	return hex.EncodeToString(hash.Sum(nil)), err
}
