package zkstate

import (
	"cmp"
	"slices"
	"unicode/utf16"
)

// bucketCount returns the size of a Java or Scala hash table with that many keys. A table starts
// with 16 buckets and doubles at a load of three quarters. A key's bucket is the low bits of
// spreadHash, and iteration goes bucket by bucket.
func bucketCount(keys int) uint32 {
	table := uint32(16)
	for uint32(keys) >= table/4*3 {
		table *= 2
	}
	return table
}

// spreadHash returns the hash from which Java's and Scala's hash tables choose a key's bucket.
func spreadHash(key string) uint32 {
	h := uint32(javaHash(key))
	return h ^ h>>16
}

// javaOrder returns keys in the iteration order of java.util.Properties. Keys in the same bucket
// keep their insertion order, which is the order of the argument.
func javaOrder(keys []string) []string {
	mask := bucketCount(len(keys)) - 1
	out := slices.Clone(keys)
	slices.SortStableFunc(out, func(a, b string) int { return cmp.Compare(spreadHash(a)&mask, spreadHash(b)&mask) })
	return out
}

// scalaMutableOrder returns keys in the iteration order of Scala 2.13's mutable.HashMap, which
// sorts each bucket by signed hash.
func scalaMutableOrder(keys []string) []string {
	mask := bucketCount(len(keys)) - 1
	out := sortedStrings(slices.Clone(keys))
	slices.SortStableFunc(out, func(a, b string) int {
		ha, hb := spreadHash(a), spreadHash(b)
		return cmp.Or(cmp.Compare(ha&mask, hb&mask), cmp.Compare(int32(ha), int32(hb)))
	})
	return out
}

// javaHash computes Java's String.hashCode, which hashes UTF-16 code units modulo 2^32.
func javaHash(s string) int32 {
	var h int32
	for _, r := range s {
		if r < 0x10000 {
			h = 31*h + r
			continue
		}
		hi, lo := utf16.EncodeRune(r)
		h = 31*(31*h+hi) + lo
	}
	return h
}

// scalaOrder is how Scala's immutable Map iterates keys that were inserted in the given order: up
// to four in insertion order, more in the order of its hash trie. A trie node has 32 slots, indexed
// by five bits of the mixed hash. It yields first the keys that are alone in their slot, then its
// child nodes.
func scalaOrder(keys []string) []string {
	if len(keys) <= 4 {
		return keys
	}
	return trieOrder(keys, 0)
}

// trieHash returns the mixed hash by which Scala's immutable HashMap places a key in its trie.
func trieHash(key string) uint32 {
	h := uint32(javaHash(key))
	h += ^(h << 9)
	h ^= h >> 14
	h += h << 4
	return h ^ h>>10
}

func trieOrder(keys []string, shift uint) []string {
	if shift >= 32 { // all hash bits are used, so these keys have equal hashes
		return keys
	}
	var slots [32][]string
	for _, k := range keys {
		slot := trieHash(k) >> shift & 31
		slots[slot] = append(slots[slot], k)
	}
	out := make([]string, 0, len(keys))
	for _, p := range slots {
		if len(p) == 1 {
			out = append(out, p[0])
		}
	}
	for _, p := range slots {
		if len(p) > 1 {
			out = append(out, trieOrder(p, shift+5)...)
		}
	}
	return out
}

func sortedStrings(keys []string) []string {
	slices.Sort(keys)
	return keys
}
