package commitlog

import "barnabas/broker/commitlog/internal/leaderepoch"

// Elections rank logs by their last leader epoch, and may do so before a cache that came from a
// damaged checkpoint has been rebuilt. So that epoch is checked when the log is opened, and an
// election waits for no read.

// epochCorrection is the epoch of a log's last two batches, if the cache has another.
type epochCorrection struct {
	leaderepoch.Entry
	end int64
}

// checkLastEpoch compares the last two batches with the cache. A single batch does not overrule the
// cache, since no CRC covers its epoch either.
func (l *Log) checkLastEpoch() {
	if l.active().size.Load() > 0 && !l.NeedsRepair() {
		return // loading has read the last batch, and it agrees
	}
	epochs, end := l.epochs.load(), l.EndOffset()
	last, s := l.batchAt(end - 1)
	if _, agrees := epochs.Agrees(last); s == nil || agrees {
		return
	}
	l.damage.suspect(s.base)
	if previous, _ := l.batchAt(last.Base - 1); previous.Base < last.Base && epochs.BothDisagree(last, previous) {
		l.epochs.correction = &epochCorrection{leaderepoch.Entry{Epoch: last.Epoch, Start: previous.Base}, end}
	}
}

// CorrectedLastEpoch returns the leader epoch of the records from an offset to the log end, while
// the cache is known to be wrong about them. It does no I/O.
func (l *Log) CorrectedLastEpoch() (epoch int32, from int64, corrected bool) {
	c := l.epochs.correction
	if c == nil || c.end != l.EndOffset() || l.truncations.Load() > 0 || l.damage.epochCacheWasRebuilt() {
		return leaderepoch.Undefined, 0, false
	}
	return c.Epoch, c.Start, true
}
