package metadata

import (
	"iter"
	"slices"
)

// sorted is an immutable ordered set, stored in leaves of bounded size. A change returns a new set, which shares all
// leaves but one with the old set. Each change also copies the list of leaves: about 2 KB for 10,000 items, and 200 KB for a
// million. A deeper tree would pay off only for more items.
type sorted[T any] struct {
	leaves [][]T // none is empty
	size   int
}

const maxLeaf = 128

// position compares an item with the key that a search looks for. The result is 0 if the item has this key, and
// negative if the item comes before the key.
type position[T any] func(item T) int

// locate returns the place of an item in the set: its leaf and its index in the leaf. If the set lacks the item, the result
// is the place at which the item would be inserted.
func (s sorted[T]) locate(at position[T]) (leaf, i int, found bool) {
	leaf, _ = slices.BinarySearchFunc(s.leaves, struct{}{}, func(l []T, _ struct{}) int {
		if at(l[len(l)-1]) < 0 {
			return -1
		}
		return 1
	})
	if leaf == len(s.leaves) {
		return leaf, 0, false
	}
	i, found = slices.BinarySearchFunc(s.leaves[leaf], struct{}{}, func(item T, _ struct{}) int {
		return at(item)
	})
	return leaf, i, found
}

func (s sorted[T]) find(at position[T]) (item T, found bool) {
	leaf, i, found := s.locate(at)
	if !found {
		return item, false
	}
	return s.leaves[leaf][i], true
}

// with returns a new set that has the items of s and the given item, which replaces an item with the same key.
func (s sorted[T]) with(item T, at position[T]) sorted[T] {
	leaf, i, found := s.locate(at)
	switch {
	case found:
		changed := slices.Clone(s.leaves[leaf])
		changed[i] = item
		return s.replace(leaf, 0, changed)
	case leaf == len(s.leaves) && leaf > 0 && len(s.leaves[leaf-1]) < maxLeaf:
		leaf, i = leaf-1, len(s.leaves[leaf-1])
	case leaf == len(s.leaves):
		return s.replace(leaf, 1, []T{item}) // a new leaf, so that the last one stays full if items come in order
	}
	old := s.leaves[leaf]
	changed := make([]T, 0, len(old)+1)
	changed = append(append(append(changed, old[:i]...), item), old[i:]...)
	if len(changed) <= maxLeaf {
		return s.replace(leaf, 1, changed)
	}
	half := len(changed) / 2
	return s.replace(leaf, 1, slices.Clone(changed[:half]), slices.Clone(changed[half:]))
}

// without returns a new set that lacks the item for which at returns 0. If s has no such item, the result is s.
func (s sorted[T]) without(at position[T]) sorted[T] {
	leaf, i, found := s.locate(at)
	if !found {
		return s
	}
	old := s.leaves[leaf]
	if len(old) == 1 {
		return s.replace(leaf, -1)
	}
	changed := make([]T, 0, len(old)-1)
	return s.replace(leaf, -1, append(append(changed, old[:i]...), old[i+1:]...))
}

// replace replaces the leaf at an index by other leaves, and returns the new set. If the index is the number of leaves,
// the other leaves are appended. growth is the change of the number of items.
func (s sorted[T]) replace(leaf, growth int, others ...[]T) sorted[T] {
	leaves := make([][]T, 0, len(s.leaves)+1)
	leaves = append(append(leaves, s.leaves[:leaf]...), others...)
	if leaf < len(s.leaves) {
		leaves = append(leaves, s.leaves[leaf+1:]...)
	}
	return sorted[T]{leaves: leaves, size: s.size + growth}
}

// replaced returns s with the given items in place of those with the same keys. The given items must be sorted, and s must have
// an item with each of their keys. Each leaf with changes is copied once.
func (s sorted[T]) replaced(items []T, compare func(a, b T) int) sorted[T] {
	if len(items) == 0 {
		return s
	}
	leaves := slices.Clone(s.leaves)
	for leaf, old := range leaves {
		n := 0 // number of items that belong in this leaf
		for n < len(items) && compare(items[n], old[len(old)-1]) <= 0 {
			n++
		}
		if n == 0 {
			continue
		}
		leaves[leaf] = slices.Clone(old)
		for _, item := range items[:n] {
			i, _ := slices.BinarySearchFunc(old, item, compare)
			leaves[leaf][i] = item
		}
		items = items[n:]
	}
	return sorted[T]{leaves: leaves, size: s.size}
}

func (s sorted[T]) len() int { return s.size }

// all yields the items in order.
func (s sorted[T]) all() iter.Seq[T] {
	return func(yield func(T) bool) {
		for _, leaf := range s.leaves {
			for _, item := range leaf {
				if !yield(item) {
					return
				}
			}
		}
	}
}

// sortedFrom returns a set with the given items, which must be sorted.
func sortedFrom[T any](items []T) sorted[T] {
	s := sorted[T]{size: len(items)}
	for leaf := range slices.Chunk(items, maxLeaf) {
		s.leaves = append(s.leaves, slices.Clone(leaf))
	}
	return s
}
