package vfstest

import (
	"math/rand/v2"
)

// Adversary selects what a power failure does to changes that were not synced.
//
// Synced changes survive every Adversary: bytes and sizes after Sync of the file, names after
// SyncDir of their directory (of both, for a rename across directories). Sync of a new file does
// not make its name durable.
type Adversary int

const (
	// Synced loses all unsynced changes.
	Synced Adversary = iota
	// Everything keeps all changes, as when the process dies but the machine does not.
	Everything
	// Prefix keeps the unsynced changes made before a random moment.
	Prefix
	// Torn is like Prefix, and also keeps some 512-byte sectors of the write at that moment.
	Torn
	// Pages restores each 4 KiB page, and each file's size, to its state at a separate random
	// moment. In each directory, the name changes before some moment survive.
	Pages
	// ZeroFilled keeps unsynced names and sizes but not unsynced bytes, so files end in zeros.
	ZeroFilled
	// NamesOnly keeps unsynced names but not unsynced bytes and sizes. For example, a new file that
	// was renamed over an old one is empty.
	NamesOnly
	// Mixed picks one of the other adversaries at random for each file.
	Mixed
)

// Adversaries lists them all.
var Adversaries = []Adversary{Synced, Everything, Prefix, Torn, Pages, ZeroFilled, NamesOnly, Mixed}

var adversaryNames = [...]string{"synced", "everything", "prefix", "torn", "pages", "zero-filled", "names-only", "mixed"}

func (a Adversary) String() string { return adversaryNames[a] }

const (
	sectorSize = 512
	pageSize   = 4096
)

// Image returns a new file system that holds the disk as it would be after a power failure
// following the first opCount operations. The same arguments give the same disk. Image does not
// change c, so thousands of images can be built from one history.
func (c *CrashFS) Image(opCount int, a Adversary, seed uint64) *CrashFS {
	c.mu.Lock()
	ops, disk := c.ops[:opCount:opCount], c.base.clone()
	c.mu.Unlock()
	im := &crashImageBuilder{ops: ops, durability: durabilityOf(ops), adversary: a, disk: disk, rng: rand.New(rand.NewPCG(seed, uint64(opCount)<<8|uint64(a)))}
	im.crashPoint = im.pickCrashPoint()
	im.replayNameChanges()
	im.replayContents()
	disk.dropUnreachable()
	return mount(disk)
}

// durability says whether a change has reached the disk when the power fails.
type durability int8

const (
	pending durability = iota // may or may not be on the disk
	durable
	lost // a sync failed: never on the disk
)

// durabilityOf reports for each change of a history whether a later sync made it durable.
func durabilityOf(ops []change) []durability {
	out := make([]durability, len(ops))
	bytesOf := map[int][]int{} // for each file, the indexes of its unsynced writes and truncations
	namesIn := map[int][]int{} // for each directory, the indexes of its unsynced name changes
	// unsyncedDirs counts, for each rename across directories, its directories that are not synced
	// yet.
	unsyncedDirs := map[int]int{}
	for i := range ops {
		switch o := &ops[i]; o.Kind {
		case OpWrite, OpTruncate:
			bytesOf[o.node] = append(bytesOf[o.node], i)
		case OpSync:
			to := durable
			if o.Failed {
				to = lost
			}
			for _, k := range bytesOf[o.node] {
				out[k] = to
			}
			delete(bytesOf, o.node)
		case OpCreate, OpMkdir, OpRemove:
			namesIn[o.dir] = append(namesIn[o.dir], i)
			unsyncedDirs[i] = 1
		case OpRename:
			namesIn[o.dir] = append(namesIn[o.dir], i)
			unsyncedDirs[i] = 1
			if o.toDir != o.dir {
				namesIn[o.toDir] = append(namesIn[o.toDir], i)
				unsyncedDirs[i] = 2
			}
		case OpSyncDir:
			for _, k := range namesIn[o.node] {
				unsyncedDirs[k]--
				if unsyncedDirs[k] == 0 {
					out[k] = durable
				}
			}
			delete(namesIn, o.node)
		}
	}
	return out
}

type crashImageBuilder struct {
	ops        []change
	durability []durability
	adversary  Adversary
	disk       *tree
	rng        *rand.Rand
	crashPoint int // for Prefix and Torn: pending changes before this index survive
}

func (im *crashImageBuilder) pickCrashPoint() int {
	var at []int
	for i, f := range im.durability {
		if f == pending && im.ops[i].isMutation() {
			at = append(at, i)
		}
	}
	if len(at) == 0 {
		return len(im.ops)
	}
	if k := im.rng.IntN(len(at) + 1); k < len(at) {
		return at[k]
	}
	return len(im.ops)
}

func (o *change) isMutation() bool { return o.Kind != OpSync && o.Kind != OpSyncDir }

// replayNameChanges replays the name changes that survive.
//
// Within a directory they survive in order, as in a journal: once one is lost, all later ones are,
// and a lost rename affects both of its directories. A directory has no pending changes before its
// last sync, so no durable change follows a lost one.
func (im *crashImageBuilder) replayNameChanges() {
	dead := map[int]bool{}
	for i := range im.ops {
		o := &im.ops[i]
		switch o.Kind {
		case OpCreate, OpMkdir, OpRemove, OpRename:
		default:
			continue
		}
		if im.durability[i] != durable {
			dirs := []int{o.dir}
			if o.Kind == OpRename {
				dirs = append(dirs, o.toDir)
			}
			keep := im.nameChangeSurvives(i)
			for _, d := range dirs {
				keep = keep && !dead[d]
			}
			if !keep {
				for _, d := range dirs {
					dead[d] = true
				}
				continue
			}
		}
		im.disk.apply(o)
	}
}

func (im *crashImageBuilder) nameChangeSurvives(i int) bool {
	switch im.adversary {
	case Everything, ZeroFilled, NamesOnly:
		return true
	case Prefix, Torn:
		return i < im.crashPoint
	case Pages, Mixed:
		return im.rng.IntN(4) > 0
	}
	return false
}

// replayContents replays the changes of bytes and sizes that survive, file by file in the order of
// node numbers.
func (im *crashImageBuilder) replayContents() {
	byNode := map[int][]int{}
	for i := range im.ops {
		if k := im.ops[i].Kind; (k == OpWrite || k == OpTruncate) && im.durability[i] != lost && im.disk.nodes[im.ops[i].node] != nil {
			byNode[im.ops[i].node] = append(byNode[im.ops[i].node], i)
		}
	}
	for id := range im.disk.next {
		if len(byNode[id]) > 0 {
			im.replayFile(im.disk.nodes[id], byNode[id])
		}
	}
}

func (im *crashImageBuilder) replayFile(n *node, ops []int) {
	for len(ops) > 0 && im.durability[ops[0]] == durable {
		im.replay(n, ops[0])
		ops = ops[1:]
	}
	if len(ops) == 0 {
		return
	}
	a := im.adversary
	if a == Mixed {
		a = Adversaries[im.rng.IntN(int(Mixed))]
	}
	switch a {
	case Everything:
		for _, i := range ops {
			im.replay(n, i)
		}
	case Prefix, Torn:
		for _, i := range ops {
			if i < im.crashPoint {
				im.replay(n, i)
			} else if i == im.crashPoint && a == Torn {
				im.applyTornWrite(n, &im.ops[i])
			}
		}
	case Pages:
		im.replayByPage(n, ops)
	case ZeroFilled:
		size := int64(len(n.data))
		for _, i := range ops {
			size = sizeAfter(size, &im.ops[i])
			n.touch(&im.ops[i])
		}
		n.resize(size)
	}
}

func (im *crashImageBuilder) replay(n *node, i int) {
	n.touch(&im.ops[i])
	if o := &im.ops[i]; o.Kind == OpWrite {
		n.write(o.data, o.Offset)
	} else {
		n.resize(o.Offset)
	}
}

func sizeAfter(size int64, o *change) int64 {
	if o.Kind == OpTruncate {
		return o.Offset
	}
	return max(size, o.Offset+int64(len(o.data)))
}

// applyTornWrite simulates a torn write: it applies only some of the write's sectors.
func (im *crashImageBuilder) applyTornWrite(n *node, o *change) {
	if o.Kind != OpWrite {
		return
	}
	for at := 0; at < len(o.data); {
		next := min(len(o.data), at+sectorSize-int((o.Offset+int64(at))%sectorSize))
		if im.rng.IntN(2) == 0 {
			n.write(o.data[at:next], o.Offset+int64(at))
			n.touch(o)
		}
		at = next
	}
}

// replayByPage replays a file's unsynced changes for the Pages adversary. Each page gets the bytes
// that it had after a random number of the changes. The file's size is picked in the same way,
// independently.
func (im *crashImageBuilder) replayByPage(n *node, ops []int) {
	size := int64(len(n.data))
	at, extent := im.rng.IntN(len(ops)+1), size
	final := size
	for k, i := range ops {
		size = sizeAfter(size, &im.ops[i])
		extent = max(extent, size)
		if k < at {
			final = size
			n.touch(&im.ops[i]) // the inode has both
		}
	}
	count := int(extent+pageSize-1) / pageSize
	version := make([]int, count)
	for p := range version {
		version[p] = im.rng.IntN(len(ops) + 1)
	}
	work := node{data: append([]byte(nil), n.data...)}
	out := make([]byte, extent)
	keep := func(k int) {
		for p, v := range version {
			if from := p * pageSize; v == k && from < len(work.data) {
				copy(out[from:min(from+pageSize, len(out))], work.data[from:])
			}
		}
	}
	keep(0)
	for k, i := range ops {
		im.replay(&work, i)
		keep(k + 1)
	}
	n.copyIfShared()
	n.data = out[:final:final]
}
