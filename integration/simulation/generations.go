package simulation

import (
	"time"

	"barnabas/broker/partition"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
)

// This file models logdirs.Generations. A log directory's generation is a counter that is stored
// on disk and in ZooKeeper, so that a broker can detect an older copy of its disk. The field
// node.generationInZK takes the place of the znode's data.

// createGenerationZnode creates the znode by which the controller knows a Barnabas broker. It is there
// from the beginning, so it needs no transaction.
func (s *Sim) createGenerationZnode(id int32) {
	if s.hasPlantedBug("a restarted follower keeps its leader epoch") {
		return
	}
	path := zkstate.LogDirGenerationPath(id)
	s.zk.leader.nodes[path] = &znode{}
	for _, server := range s.zk.servers {
		server.tree.nodes[path] = &znode{}
	}
}

// initDirGeneration checks and advances the log directory's generation before the broker registers.
func (b *broker) initDirGeneration() {
	n := b.n
	recorded := partition.Recorded{Generation: n.generationInZK, HasTopics: len(n.s.facts.states) > 0, LogEnds: b.logEnds.Previous()}
	recorded.OlderZooKeeper = b.stamps.restored
	if n.s.hasPlantedBug("generations are not compared") {
		recorded.Generation = 0
	}
	partition.SaveDoubts(b.logs.Manager, recorded, n.s.logger(n))
	b.replicas.LoadDoubts(recorded)
	if generation, stored := b.replicas.NextGeneration(); stored {
		n.generation, n.generationInZK = generation, generation
	}
}

// scheduleDirGeneration advances the log directory's generation after a short delay, and records it
// in ZooKeeper once that is reachable.
func (b *broker) scheduleDirGeneration() {
	n := b.n
	if b.generationScheduled {
		return
	}
	b.generationScheduled = true
	n.later(5*time.Millisecond, func() {
		b.generationScheduled = false
		alone := b.soleISRWatermarks()
		generation, stored := b.advanceDirGeneration()
		if !stored {
			return
		}
		var record func()
		record = func() {
			if !n.zk.connected {
				n.later(spaceCheckInterval, record)
			} else if generation >= n.generationInZK {
				n.generationInZK, n.checkpointedWatermarks = generation, alone
			}
		}
		n.later(5*time.Millisecond, record)
	})
}

func (b *broker) advanceDirGeneration() (int64, bool) {
	if b.n.s.hasPlantedBug("no generation for a last ISR member") {
		return b.n.generation, true
	}
	generation, stored := b.replicas.NextGeneration()
	if stored {
		b.n.generation = generation
	}
	return generation, stored
}

// stopCleanly closes the logs and ends the process. It reports whether the logs were closed
// cleanly.
func (n *node) stopCleanly() bool {
	b := n.broker
	if generation, stored := b.replicas.NextGeneration(); stored {
		n.generation = generation
		if n.zk.connected {
			n.generationInZK = generation
		}
	}
	if len(n.damaged) > 0 {
		// Repair known damage first, so that the next start does not truncate the log there.
		n.s.avoid(scrubBeforeStop)
		n.scrub(func(log *commitlog.Log) bool { return n.damaged[log.TP()] })
	}
	b.endStamps()
	err := b.logs.Close()
	b.logEnds.RemoveCopy()
	clean := err == nil && !b.failed
	if b.closed = true; clean {
		n.logEnds = nil
	}
	n.crash(processCrash)
	return clean
}
