package statistics

import (
	"context"
	"slices"
)

// pageSize is the amount of data after which a page ends.
const pageSize = 256 << 10

// Cursor says how far a master has copied the blocks of another one. The zero value is the start.
type Cursor struct {
	Process  uint64 `json:"process"`
	Sequence int    `json:"sequence"`
}

// Page carries blocks from one master to another.
type Page struct {
	Blocks []block `json:"blocks,omitempty"`
	Next   Cursor  `json:"next"`
	More   bool    `json:"more,omitempty"`
}

type block struct {
	blockID
	Version int    `json:"version"`
	Data    []byte `json:"data"`
}

// Export returns the blocks that were stored after a cursor, including those that other masters have written.
func (s *Store) Export(ctx context.Context, after Cursor) (Page, error) {
	if after.Process != s.writer {
		after = Cursor{Process: s.writer}
	}
	page := Page{Next: after}
	err := s.withFiles(ctx, func(f *files) {
		var changed []blockID
		for id, e := range f.index {
			if e.sequence > after.Sequence {
				changed = append(changed, id)
			}
		}
		slices.SortFunc(changed, func(a, b blockID) int { return f.index[a].sequence - f.index[b].sequence })
		size := 0
		for _, id := range changed {
			if size >= pageSize {
				page.More = true
				return
			}
			data := slices.Clone(f.read(id))
			size += len(data)
			page.Blocks = append(page.Blocks, block{id, f.index[id].version, data})
			page.Next.Sequence = f.index[id].sequence
		}
	})
	return page, err
}

// Import stores those blocks of a page that are new to this master.
func (s *Store) Import(ctx context.Context, page Page) error {
	return s.withFiles(ctx, func(f *files) {
		for _, b := range page.Blocks {
			if b.Version > f.index[b.blockID].version && isIntact(b.Data) {
				f.write(b.blockID, b.Version, b.Data)
			}
		}
	})
}
