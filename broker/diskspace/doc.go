// Package diskspace keeps a log directory online while its disk is full (hazard H46).
//
// A write that fails with ENOSPC takes a directory offline, and then nothing can free it. So appends
// are refused a little earlier, which leaves space for what frees the disk: checkpoints, segment
// rolls and the metadata of uploads. A reserve file supplies that space if another program has
// taken it.
//
// gauge.go decides which appends are refused, and roles.go when a replica gives up its leadership or
// leaves the ISR. Both are cores. Guard is the gauge's shell; broker/partition is that of the roles.
package diskspace
