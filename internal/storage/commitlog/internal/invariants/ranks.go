// Package invariants has the costly checks that the build tag "invariants" turns on. Without the
// tag, its Mutex is a sync.Mutex.
package invariants

// Rank is a lock's place in the lock order of package commitlog.
type Rank interface{ Order() int }

// The lock order. A goroutine takes only locks that are listed after those that it holds.
type (
	Rewriter   struct{}
	TxnCheck   struct{}
	Flush      struct{}
	Log        struct{}
	Checkpoint struct{}
	Ledger     struct{}
	Segment    struct{}
	Offsets    struct{}
	Damage     struct{}
)

// Order returns the place in the lock order.
func (Rewriter) Order() int   { return 1 }
func (TxnCheck) Order() int   { return 2 }
func (Flush) Order() int      { return 3 }
func (Log) Order() int        { return 4 }
func (Checkpoint) Order() int { return 5 }
func (Ledger) Order() int     { return 6 }
func (Segment) Order() int    { return 7 }
func (Offsets) Order() int    { return 8 }
func (Damage) Order() int     { return 9 }
