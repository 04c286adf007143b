//go:build !linux

package diskspace

// ReservedForRoot returns 0: only the blocks that ext4 keeps for root are known.
func ReservedForRoot(string) int64 { return 0 }
