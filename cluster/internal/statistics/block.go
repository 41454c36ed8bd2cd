package statistics

import (
	"encoding/binary"
	"hash/crc32"
	"hash/fnv"
	"iter"

	"github.com/berthdev/berth/cluster/object"
)

// key identifies the row of an object.
type key uint64

func keyOf(r object.Ref) key {
	h := fnv.New64a()
	h.Write([]byte(r.String()))
	return key(h.Sum64())
}

// rows has the samples of one minute.
type rows map[key]*object.Sample

// mostRows limits the workloads and ingresses that are recorded in a minute.
const mostRows = 5000

var mostBuckets = len(object.TrafficBounds()) + 1

func (r rows) add(k key, s object.Sample) {
	if r[k] == nil {
		if len(r) >= mostRows {
			return
		}
		r[k] = &object.Sample{}
	}
	s.Took = s.Took[:min(len(s.Took), mostBuckets)]
	r[k].Add(s)
}

// The data of a block is a sequence of rows and a checksum. A row has its key, the length of its values in one byte, and
// the values as varints. A query can therefore skip the rows of other objects without decoding them.
const (
	keySize    = 8
	headerSize = keySize + 1
)

func (r rows) encode() []byte {
	var data, values []byte
	for k, s := range r {
		values = values[:0]
		for _, n := range append([]uint64{s.Requests, s.Errors, s.Abandoned, uint64(s.CPU), uint64(s.Memory)}, s.Took...) {
			values = binary.AppendUvarint(values, n)
		}
		data = binary.LittleEndian.AppendUint64(data, uint64(k))
		data = append(data, byte(len(values)))
		data = append(data, values...)
	}
	return binary.LittleEndian.AppendUint32(data, crc32.ChecksumIEEE(data))
}

// isIntact reports whether data has its checksum. Blocks are not synced, so a power cut can damage the newest.
func isIntact(data []byte) bool {
	end := len(data) - crc32.Size
	return end > 0 && binary.LittleEndian.Uint32(data[end:]) == crc32.ChecksumIEEE(data[:end])
}

// scan yields the keys and the encoded values of a block's rows.
func scan(data []byte) iter.Seq2[key, []byte] {
	return func(yield func(key, []byte) bool) {
		for rest := data; len(rest) >= headerSize; {
			end := headerSize + int(rest[keySize])
			if end > len(rest) || !yield(key(binary.LittleEndian.Uint64(rest)), rest[headerSize:end]) {
				return
			}
			rest = rest[end:]
		}
	}
}

func decode(values []byte) object.Sample {
	next := func() uint64 {
		n, size := binary.Uvarint(values)
		if size <= 0 {
			size = len(values)
		}
		values = values[size:]
		return n
	}
	s := object.Sample{Requests: next(), Errors: next(), Abandoned: next(), CPU: object.CPU(next()), Memory: object.Bytes(next())}
	for len(values) > 0 {
		s.Took = append(s.Took, next())
	}
	return s
}
