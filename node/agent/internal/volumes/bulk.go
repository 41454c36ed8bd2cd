package volumes

import (
	"bufio"
	"io"
	"net"
)

// TLS returns one record of 16 KiB at a time, and passing each on by itself would cost as much as decrypting it.
// The target of a move therefore reads many at once.

const (
	bulkSize = 512 << 10
	// twoRecords is more than a record with data needs, even if a control message precedes it.
	twoRecords = 2 * 17 << 10
)

// readAhead is a connection below TLS that reads as much as has arrived.
type readAhead struct {
	net.Conn
	buffer *bufio.Reader
}

func newReadAhead(conn net.Conn) *readAhead {
	return &readAhead{conn, bufio.NewReaderSize(conn, bulkSize)}
}

func (r *readAhead) Read(p []byte) (int, error) { return r.buffer.Read(p) }

// bulkReader is a TLS connection whose Read returns the records that have arrived, not only the first.
type bulkReader struct {
	io.ReadWriteCloser
	below *readAhead
}

func (r bulkReader) Read(p []byte) (n int, err error) {
	for more := true; more; more = err == nil && n < len(p) && r.below.buffer.Buffered() > twoRecords {
		var got int
		got, err = r.ReadWriteCloser.Read(p[n:])
		n += got
	}
	return n, err
}
