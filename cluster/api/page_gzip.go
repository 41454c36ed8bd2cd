package api

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/klauspost/compress/gzip"
)

// minCompressed is the size from which a page is compressed. Smaller ones fit into TCP's initial window.
const minCompressed = 12 << 10

// pageBody is the body of a page. It is compressed if the client accepts that and the first write is large.
type pageBody struct {
	c       huma.Context
	started bool
	zip     *gzip.Writer // nil if the page is not compressed
	zipped  bytes.Buffer
}

func (p *pageBody) Write(b []byte) (int, error) {
	if !p.started {
		p.started = true
		p.c.AppendHeader("Vary", "Accept-Encoding")
		if len(b) >= minCompressed && acceptsGzip(p.c.Header("Accept-Encoding")) {
			p.c.SetHeader("Content-Encoding", "gzip")
			// This level keeps no tables between writes, so a slow reader holds little memory.
			p.zip, _ = gzip.NewWriterLevel(&p.zipped, gzip.StatelessCompression) // the level is valid
		}
	}
	if p.zip == nil {
		return p.c.BodyWriter().Write(b)
	}
	n, err := p.zip.Write(b)
	if err == nil {
		_, err = p.zipped.WriteTo(p.c.BodyWriter())
	}
	return n, err
}

// Close completes the page.
func (p *pageBody) Close() error {
	if p.zip == nil {
		return nil
	}
	err := p.zip.Close()
	if err == nil {
		_, err = p.zipped.WriteTo(p.c.BodyWriter())
	}
	return err
}

// acceptsGzip reports whether an Accept-Encoding header names gzip with a weight above zero.
func acceptsGzip(header string) bool {
	for coding := range strings.SplitSeq(strings.ToLower(header), ",") {
		if name, weight, weighted := strings.Cut(coding, ";"); strings.TrimSpace(name) == "gzip" {
			q, err := strconv.ParseFloat(strings.TrimPrefix(strings.TrimSpace(weight), "q="), 64)
			return !weighted || err == nil && q > 0
		}
	}
	return false
}
