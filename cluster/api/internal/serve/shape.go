package serve

import "encoding/binary"

// shape is what a document is made of. It is counted in one pass over the bytes, before
// anything is decoded: a list of empty objects takes a hundred times its length then.
type shape struct {
	values int // texts, numbers, lists and objects
	nodes  int // lists and objects alone
	depth  int // the deepest nesting
	name   int // the longest name of a member, in bytes
}

// shapeOf counts a document in JSON, or in the binary encoding of plans.
func shapeOf(document []byte, binary bool) (x shape) {
	if binary {
		x.cbor(document)
	} else {
		x.json(document)
	}
	return x
}

// memory is about how much a document takes while it is decoded and used.
func (x shape) memory(length int) int64 {
	return 2*int64(length) + 512*int64(x.nodes) + 48*int64(x.values)
}

// json counts a JSON document. It accepts whatever a decoder would refuse, and stops at
// a depth that nothing allows.
func (x *shape) json(b []byte) {
	depth := 0
	for i := 0; i < len(b) && depth <= deepest; i++ {
		switch c := b[i]; c {
		case ' ', '\t', '\r', '\n', ',', ':':
		case '{', '[':
			x.values++
			x.nodes++
			depth++
			x.depth = max(x.depth, depth)
		case '}', ']':
			depth--
		case '"':
			end := i + 1
			for end < len(b) && b[end] != '"' {
				if b[end] == '\\' {
					end++
				}
				end++
			}
			length := min(end, len(b)) - i - 1
			i = end
			for end++; end < len(b) && (b[end] == ' ' || b[end] == '\t' || b[end] == '\r' || b[end] == '\n'); end++ {
				i = end
			}
			if end < len(b) && b[end] == ':' {
				x.name = max(x.name, length)
			} else {
				x.values++
			}
		default: // a number or a word
			x.values++
			for i+1 < len(b) && !delimits(b[i+1]) {
				i++
			}
		}
	}
}

func delimits(c byte) bool {
	switch c {
	case ' ', '\t', '\r', '\n', ',', ':', '{', '}', '[', ']', '"':
		return true
	}
	return false
}

// Major types of CBOR (RFC 8949, 3.1).
const (
	cborBytes = 2
	cborText  = 3
	cborArray = 4
	cborMap   = 5
	cborTag   = 6

	cborIndefinite = 31
	cborBreak      = 0xff
)

// cbor counts a document as object.EncodePlan writes it. Byte strings outside of maps
// are JSON there, and are counted as such. Like json it leaves mistakes to the decoder.
func (x *shape) cbor(b []byte) {
	type level struct {
		left    uint64 // items to come
		endless bool   // until a break
		keys    bool   // a map, or within one
	}
	var open []level
	inMap := func() bool { return len(open) > 0 && open[len(open)-1].keys }
	for len(b) > 0 && len(open) <= deepest {
		major, info := b[0]>>5, b[0]&31
		if b[0] == cborBreak {
			if len(open) == 0 {
				return
			}
			open, b = open[:len(open)-1], b[1:]
			continue
		}
		n, size := uint64(info), 1
		switch {
		case info >= 24 && info <= 27:
			size += 1 << (info - 24)
			if len(b) < size {
				return
			}
			var wide [8]byte
			copy(wide[8-(size-1):], b[1:size])
			n = binary.BigEndian.Uint64(wide[:])
		case info > 27:
			n = 0
		}
		b = b[size:]
		if major != cborTag {
			for len(open) > 0 && open[len(open)-1].left == 0 && !open[len(open)-1].endless {
				open = open[:len(open)-1]
			}
			if len(open) > 0 && !open[len(open)-1].endless {
				open[len(open)-1].left--
			}
			x.values++
		}
		switch {
		case info == cborIndefinite && (major == cborBytes || major == cborText): // in pieces
			open = append(open, level{endless: true, keys: inMap()})
		case major == cborBytes || major == cborText:
			if n > uint64(len(b)) {
				return
			}
			if major == cborBytes && !inMap() {
				x.json(b[:n])
			}
			b = b[n:]
		case major == cborArray || major == cborMap:
			x.nodes++
			if major == cborMap {
				n *= 2
			}
			open = append(open, level{left: n, endless: info == cborIndefinite, keys: inMap() || major == cborMap})
			x.depth = max(x.depth, len(open))
		}
	}
}
