package partition

// A drill is a promotion whose batches are discarded afterwards. Their leader epochs identify them,
// so each replica truncates by itself, also one that was down when the drill ended.

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/commitlog"
)

var errInDrill = fmt.Errorf("%.0wno records are deleted during a drill, since the copy needs them afterwards", kerr.PolicyViolation)

// applyDrills discards the batches of ended drills, and freezes the log during one. It precedes each
// change of role. The caller holds io for writing.
func (p *Partition) applyDrills(log *commitlog.Log, t *mirrorstate.Topic, o *LeaderAndISRPartition) error {
	switch {
	case t == nil:
	case t.State == "":
		return nil // the znode is unknown
	case o.LeaderEpoch < t.Discarded.To:
		setFrozen(log, true) // the leader of this epoch may still accept writes
		return nil
	default:
		epochs := log.Epochs()
		if i := slices.IndexFunc(epochs, func(e commitlog.EpochStart) bool { return t.Discarded.Has(e.Epoch) }); i >= 0 {
			if err := p.discardFrom(log, o, epochs[i].Start); err != nil {
				return fmt.Errorf("discard the records of a drill: %w", err)
			}
		}
	}
	setFrozen(log, t.InDrill())
	return nil
}

func setFrozen(log *commitlog.Log, frozen bool) {
	freeze := commitlog.Unfrozen
	if frozen {
		freeze = commitlog.Frozen
	}
	log.ChangePolicy(func(p *commitlog.Policy) { p.Freeze = freeze })
}

// discardFrom truncates as a follower, so that nothing relies on what the other replicas had.
func (p *Partition) discardFrom(log *commitlog.Log, o *LeaderAndISRPartition, offset int64) error {
	p.follow(o)
	p.role.truncating.Lock()
	defer p.role.truncating.Unlock()
	truncate := log.TruncateTo
	if log.CleanedOffset() > offset { // by a release that does not know drills
		// Mirrored records go too, and the source may be lost before they are mirrored again.
		offset = beforeCompaction(log, offset)
		truncate = func(offset int64) error {
			_, err := log.SetAside(offset)
			return err
		}
	}
	if offset < log.EndOffset() {
		p.m.cfg.Log.WithField("partition", p.tp.String()).Infof("Truncating to offset %d, where the drill began", offset)
	}
	err := truncate(offset)
	p.role.logEnd.Set(log.EndOffset())
	return err
}
