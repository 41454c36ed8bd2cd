package pathcount

import (
	"encoding/binary"
	"hash/fnv"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
)

const slots = 1 << 15

// Memory has hashes of the requests that have succeeded. A new one displaces the one in its slot. It is on the nodes and
// their disks because sites often break together with the leader, or in a reboot.
type Memory struct {
	marks   [slots]atomic.Uint32
	changed atomic.Bool
}

// slotOf returns the slot of a request, and the value that it has if the request has succeeded.
func (m *Memory) slotOf(site object.Ref, r Request) (*atomic.Uint32, uint32) {
	h := fnv.New64a()
	for _, part := range [...]string{site.Namespace, "/", site.Name, r.Method, r.Path} {
		h.Write([]byte(part))
	}
	sum := h.Sum64()
	return &m.marks[sum%slots], uint32(sum>>32) | 1
}

// Load reads what Save has written. Without a complete file, the memory fills again with the next requests.
func (m *Memory) Load(file string) {
	data, err := os.ReadFile(file)
	if err != nil || len(data) != 4*slots {
		return
	}
	for i := range m.marks {
		m.marks[i].CompareAndSwap(0, binary.LittleEndian.Uint32(data[4*i:]))
	}
}

// Save writes the memory to a file if it has changed.
func (m *Memory) Save(file string) error {
	if !m.changed.Swap(false) {
		return nil
	}
	data := make([]byte, 0, 4*slots)
	for i := range m.marks {
		data = binary.LittleEndian.AppendUint32(data, m.marks[i].Load())
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	return durable.Replace(file, data)
}
