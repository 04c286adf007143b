package vfstest

import (
	"cmp"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"
)

// change is an operation together with the files and directories (nodes) that it acts on. It names
// them by number and not by path: when a history is replayed with some operations left out, a path
// could resolve to another node.
type change struct {
	Op
	// dir and base are the parent directory and the name of the entry that is created, removed or
	// renamed.
	dir    int
	base   string
	node   int // the node that the operation acts on
	toDir  int // toDir and toBase are the target directory and name of a rename.
	toBase string
	data   []byte    // the bytes of a write; never modified
	at     time.Time // the modification time that it gives the node; zero without a clock
}

// tree is the state of a disk: nodes by number. Node numbers are given out in the order of
// creation.
type tree struct {
	nodes map[int]*node
	next  int
}

const rootNode = 0

type node struct {
	dir     bool
	entries map[string]int
	data    []byte
	shared  bool // data belongs to another tree as well: copy before writing

	modified time.Time // zero if the node was never changed under a clock

	opens, closes int // of its handles
}

func (n *node) names() []string { return slices.Sorted(maps.Keys(n.entries)) }

func newTree() *tree {
	return &tree{nodes: map[int]*node{rootNode: {dir: true, entries: map[string]int{}}}, next: rootNode + 1}
}

// clone returns a copy-on-write copy of t. t itself must not be changed afterwards.
func (t *tree) clone() *tree {
	c := &tree{nodes: make(map[int]*node, len(t.nodes)), next: t.next}
	for id, n := range t.nodes {
		c.nodes[id] = &node{dir: n.dir, entries: maps.Clone(n.entries), data: n.data, shared: true, modified: n.modified}
	}
	return c
}

func split(name string) []string {
	if name == "/" {
		return nil
	}
	return strings.Split(name[1:], "/")
}

func (t *tree) find(name string) (int, error) {
	at := rootNode
	for _, part := range split(name) {
		if !t.nodes[at].dir {
			return 0, syscall.ENOTDIR
		}
		id, ok := t.lookup(at, part)
		if !ok {
			return 0, fs.ErrNotExist
		}
		at = id
	}
	return at, nil
}

// parent finds the directory that name lies in.
func (t *tree) parent(name string) (dir int, base string, err error) {
	if name == "/" {
		return 0, "", syscall.EINVAL
	}
	if dir, err = t.find(path.Dir(name)); err == nil && !t.nodes[dir].dir {
		err = syscall.ENOTDIR
	}
	return dir, path.Base(name), err
}

func (t *tree) lookup(dir int, base string) (int, bool) {
	id, ok := t.nodes[dir].entries[base]
	return id, ok
}

// mayReplace returns an error if node id cannot be renamed to the name toBase in directory toDir.
func (t *tree) mayReplace(id, toDir int, toBase string) error {
	old, ok := t.lookup(toDir, toBase)
	switch {
	case !ok && t.nodes[id].dir && t.contains(id, toDir):
		return syscall.EINVAL
	case !ok:
		return nil
	case t.nodes[old].dir: // like package os, refuse to replace a directory even where the system allows it
		return fs.ErrExist
	case t.nodes[id].dir:
		return syscall.ENOTDIR
	}
	return nil
}

func (t *tree) contains(dir, id int) bool {
	if dir == id {
		return true
	}
	for _, child := range t.nodes[dir].entries {
		if t.contains(child, id) {
			return true
		}
	}
	return false
}

// apply changes the tree. It ignores operations on missing nodes: a replay may have left out their
// creation.
func (t *tree) apply(o *change) {
	switch o.Kind {
	case OpCreate, OpMkdir:
		n := &node{dir: o.Kind == OpMkdir, modified: o.at}
		if n.dir {
			n.entries = map[string]int{}
		}
		t.nodes[o.node] = n
		t.next = max(t.next, o.node+1)
		t.link(o.dir, o.base, o.node)
	case OpRemove:
		t.unlink(o.dir, o.base, o.node)
	case OpRename:
		t.unlink(o.dir, o.base, o.node)
		t.link(o.toDir, o.toBase, o.node)
	case OpWrite:
		if n := t.nodes[o.node]; n != nil {
			n.write(o.data, o.Offset)
			n.touch(o)
		}
	case OpTruncate:
		if n := t.nodes[o.node]; n != nil {
			n.resize(o.Offset)
			n.touch(o)
		}
	}
}

func (t *tree) link(dir int, base string, id int) {
	if d := t.nodes[dir]; d != nil && t.nodes[id] != nil {
		d.entries[base] = id
	}
}

func (t *tree) unlink(dir int, base string, id int) {
	if d := t.nodes[dir]; d != nil && d.entries[base] == id {
		delete(d.entries, base)
	}
}

// dropUnreachable removes the nodes that no path leads to.
func (t *tree) dropUnreachable() {
	live := map[int]bool{}
	var walk func(int)
	walk = func(id int) {
		live[id] = true
		for _, child := range t.nodes[id].entries {
			walk(child)
		}
	}
	walk(rootNode)
	maps.DeleteFunc(t.nodes, func(id int, _ *node) bool { return !live[id] })
}

func (n *node) touch(o *change) {
	if !o.at.IsZero() {
		n.modified = o.at
	}
}

func (n *node) copyIfShared() {
	if n.shared {
		n.data = slices.Clone(n.data)
		n.shared = false
	}
}

func (n *node) write(p []byte, off int64) {
	n.copyIfShared()
	if end := off + int64(len(p)); end > int64(len(n.data)) {
		n.grow(end)
	}
	copy(n.data[off:], p)
}

func (n *node) resize(size int64) {
	n.copyIfShared()
	if size > int64(len(n.data)) {
		n.grow(size)
	}
	n.data = n.data[:size]
}

func (n *node) grow(size int64) {
	old := len(n.data)
	n.data = slices.Grow(n.data, int(size)-old)[:size]
	clear(n.data[old:])
}

func (t *tree) info(name string, id int) fs.FileInfo {
	n := t.nodes[id]
	return fileInfo{name: name, size: int64(len(n.data)), dir: n.dir, modified: cmp.Or(n.modified, fixedModTime)}
}

type fileInfo struct {
	name     string
	size     int64
	dir      bool
	modified time.Time
}

func (i fileInfo) Name() string       { return i.name }
func (i fileInfo) Size() int64        { return i.size }
func (i fileInfo) ModTime() time.Time { return i.modified }
func (i fileInfo) IsDir() bool        { return i.dir }
func (i fileInfo) Sys() any           { return nil }
func (i fileInfo) Mode() fs.FileMode {
	if i.dir {
		return fs.ModeDir | 0o755
	}
	return 0o644
}
