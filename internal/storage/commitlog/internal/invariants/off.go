//go:build !invariants

package invariants

import "sync"

// Enabled reports whether the checks are on.
const Enabled = false

// Mutex is a lock of rank R.
type Mutex[R Rank] = sync.Mutex
