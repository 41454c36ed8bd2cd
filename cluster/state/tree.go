package state

import "github.com/tidwall/btree"

// tree is an ordered set that is copied on write. Its methods are those of btree.BTreeG.
//
// It is an interface to keep builds fast. The compiler instantiates every method of each generic type that
// it can reach from Snapshot in every package that imports this one, which takes five seconds per package
// for the B-trees. TestSnapshotHidesTheTrees guards this.
type tree[T any] interface {
	Len() int
	Get(key T) (T, bool)
	GetAt(index int) (T, bool)
	Scan(visit func(T) bool)
	Cursor() cursor[T]
	Set(item T) (T, bool)
	Load(item T) (T, bool)
	Delete(key T) (T, bool)
	Copy() tree[T]
}

// cursor is a position in a tree.
type cursor[T any] interface {
	Seek(key T) bool
	Next() bool
	Item() T
}

// defaultDegree suits trees that are read more often than they are written. A write copies one path of
// nodes, each with up to twice as many items as the degree. Version 2 of the library fixes a node at 63 items,
// which makes such a write twice as slow, so this package uses version 1.
const defaultDegree = 16

func newTree[T any](degree int, less func(a, b T) bool) tree[T] {
	return bTree[T]{btree.NewBTreeGOptions(less, btree.Options{NoLocks: true, Degree: degree})}
}

type bTree[T any] struct{ *btree.BTreeG[T] }

// concrete returns the B-tree itself. Frequent iterations use it, because a callback that is passed through an
// interface is allocated, with all that it refers to. Mark the caller go:noinline, or importers see the type again.
func concrete[T any](t tree[T]) *btree.BTreeG[T] { return t.(bTree[T]).BTreeG }

//go:noinline
func ascendLinks(t tree[link], from link, visit func(link) bool) { concrete(t).Ascend(from, visit) }

// Copy implements tree.
func (t bTree[T]) Copy() tree[T] { return bTree[T]{t.BTreeG.Copy()} }

// Cursor implements tree.
func (t bTree[T]) Cursor() cursor[T] {
	it := new(btree.IterG[T])
	it.Init(t.BTreeG, false)
	return it
}
