// Package reassign has `barnabas plan` and `barnabas reassign`. It also runs the reassignments of
// `broker drain` and `topic rf`. The decisions that the console shares are in
// tools/workflow/reassignment.
package reassign
