package controller

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"barnabas/controller/internal/zkio"
	"barnabas/zkstate"
)

// One controller epoch is one unbroken term: a controller that has dropped its state takes office
// again only in a higher epoch. Brokers rely on that. They take a request of a known epoch to come
// from a controller that remembers what it has sent and has seen every restart since.

const (
	// electionAttempts limits consecutive attempts at the controller election, which is retried
	// when its outcome is unknown or the controller epoch changed.
	electionAttempts = 5
	// electionBackoff is the delay before the core runs for controller again after resigning.
	electionBackoff = time.Second
)

func (c *Core) sessionReady(ev SessionReady) error {
	if c.session == ev.Session {
		return nil
	}
	c.session, c.generation = ev.Session, ev.Generation
	c.rereadLiveness()
	return c.checkControllerZnode()
}

// checkControllerZnode reads /controller, sets a watch, and acts on the result. If another broker
// owns the znode, this one records it as the controller, and resigns if it was active. If there is
// no znode, this broker runs for controller. If this session owns it, this broker becomes active;
// otherwise the cluster would have no working controller.
func (c *Core) checkControllerZnode() error {
	if c.session == 0 {
		return nil
	}
	for attempt := range electionAttempts {
		// Sync before a retry. If this session's ZooKeeper server lags, every attempt could
		// otherwise read the same stale state and fail.
		if attempt > 0 {
			if err := c.zk.Sync(); err != nil {
				return err
			}
		}
		owner, err := c.readControllerZnode()
		if err != nil {
			return err
		}
		switch {
		case owner.session == c.session:
			if c.cluster != nil {
				return nil
			}
			if done, err := c.activateAsZnodeOwner(owner); done || err != nil {
				return err
			}
		case owner.exists && owner.broker == c.cfg.BrokerID && slices.Contains(c.formerSessions, owner.session):
			// The znode belongs to an earlier session of this process that ZooKeeper has not
			// expired yet. No other process may use this broker id, so the znode can be removed.
			c.resignIfActive()
			if err := c.deleteControllerZnode(owner, reasonLeftBehind); err != nil {
				return err
			}
		case owner.exists:
			c.resignIfActive()
			if replaced, err := c.deposeFencedController(owner); err != nil {
				return err
			} else if replaced {
				continue
			}
			id := owner.broker
			if id == c.cfg.BrokerID {
				// This broker's previous process owns the znode. The watch fires when ZooKeeper
				// expires that session.
				id = -1
			}
			c.setStatus(StatusChanged{ControllerID: id})
			if id >= 0 {
				c.reports.previousController = []int32{id}
			}
			return nil
		default:
			c.resignIfActive()
			c.setStatus(StatusChanged{ControllerID: -1})
			if c.justResigned || c.brokerFencing().Fenced(c.cfg.BrokerID) {
				return nil
			}
			if won, err := c.runForController(); won || err != nil {
				return err
			}
		}
	}
	c.logf(LogWarn, "Controller election undecided after %d attempts; retrying", electionAttempts)
	c.emit(SetTimer{ID: TimerElect, After: electionBackoff})
	return nil
}

func (c *Core) resignIfActive() {
	if c.cluster != nil {
		c.resign()
	}
}

// owner is the content of /controller and the session that created it.
type owner struct {
	exists  bool
	broker  int32
	session int64
	mzxid   int64 // of the latest term: a new term in the same session rewrites the znode
}

// readControllerZnode reads /controller and sets a watch. The watch is set first, by a separate
// Exists: on a missing znode it fires on creation, on an existing one on deletion.
func (c *Core) readControllerZnode() (owner, error) {
	watched, err := c.zk.Read(zkstate.Exists(zkstate.ControllerPath).Watched())
	if err != nil {
		return owner{}, err
	}
	if errors.Is(watched[0].Err, zkstate.ErrNoNode) {
		return owner{}, nil
	}
	got, err := c.zk.Read(zkstate.Get(zkstate.ControllerPath))
	switch {
	case err != nil:
		return owner{}, err
	case errors.Is(got[0].Err, zkstate.ErrNoNode):
		return owner{}, nil
	case got[0].Err != nil:
		return owner{}, got[0].Err
	}
	node, err := zkstate.DecodeController(got[0].Data)
	if err != nil {
		c.logf(LogError, "Cannot parse /controller: %v", err)
		node.BrokerID = -1
	} else if err := node.KRaftError(); err != nil {
		c.logf(LogError, "This broker has stopped writing to ZooKeeper: %v", err)
	}
	return owner{exists: true, broker: node.BrokerID, session: got[0].Stat.EphemeralOwner, mzxid: got[0].Stat.Mzxid}, nil
}

// runForController creates /controller and increments the controller epoch in one multi, so that no
// two controllers share an epoch. If it wins, this broker becomes the controller. On false the
// caller must read /controller to learn the outcome, which also covers a lost response.
func (c *Core) runForController() (bool, error) {
	read, err := c.zk.Read(zkstate.Get(zkstate.ControllerEpochPath))
	if err != nil {
		return false, err
	}
	var ops []zkstate.Op
	epoch := int32(0)
	switch {
	case errors.Is(read[0].Err, zkstate.ErrNoNode): // a new cluster
		ops = append(ops, zkstate.Create(zkstate.ControllerEpochPath, zkstate.EncodeControllerEpoch(epoch)))
	case read[0].Err != nil:
		return false, read[0].Err
	default:
		if epoch, err = zkstate.DecodeControllerEpoch(read[0].Data); err != nil {
			c.emit(SetTimer{ID: TimerElect, After: electionBackoff})
			return false, fmt.Errorf("cannot elect a controller: %w", err)
		}
	}
	ops = append(ops, zkstate.CreateEphemeral(zkstate.ControllerPath, c.controllerZnode()))
	return c.claimEpoch(epoch+1, read[0].Stat.Version, ops...)
}

func (c *Core) controllerZnode() []byte {
	return zkstate.Controller{Version: controllerNodeVersion, BrokerID: c.cfg.BrokerID, TimestampMs: c.now.UnixMilli(), KRaftEpoch: -1}.Encode()
}

// claimEpoch runs the multi of an election, whose operations in first write /controller. version is the
// one that /controller_epoch must still have. The result is that of runForController.
func (c *Core) claimEpoch(epoch, version int32, first ...zkstate.Op) (bool, error) {
	results, err := c.awaitZKBatch(ZKBatch{Multi: true, Fence: zkio.NoFence, Ops: append(first,
		zkstate.Set(zkstate.ControllerEpochPath, zkstate.EncodeControllerEpoch(epoch), version),
	)})
	if errors.Is(err, errAbandoned) || errors.Is(err, errSessionGone) {
		return false, err
	}
	if err != nil {
		c.logDenial(err, "run for controller", "Create on the cluster's root znode, and Write on "+zkstate.ControllerEpochPath)
		c.logf(LogDebug, "Controller election for epoch %d failed: %v", epoch, err)
		return false, nil
	}
	raised := results[len(results)-1].Stat
	watched, err := c.zk.Read(zkstate.Exists(zkstate.ControllerPath).Watched())
	if err != nil || watched[0].Err != nil || watched[0].Stat.Mzxid != raised.Mzxid {
		// /controller was deleted since this broker wrote it, and another broker may own it now.
		return false, err
	}
	return true, c.becomeController(epoch, raised.Version)
}

// activateAsZnodeOwner makes this broker the controller after finding that this session owns
// /controller. It uses the value of /controller_epoch only if the same transaction wrote both
// znodes, because /controller may have been deleted and another controller elected since it was
// read. If activateAsZnodeOwner returns false, the caller must read /controller again.
func (c *Core) activateAsZnodeOwner(mine owner) (bool, error) {
	read, err := c.zk.Read(zkstate.Get(zkstate.ControllerEpochPath))
	if err != nil {
		return false, err
	}
	if read[0].Err != nil {
		return false, read[0].Err
	}
	if read[0].Stat.Mzxid != mine.mzxid {
		// /controller_epoch has changed since this broker wrote /controller. Either there was
		// another election, or the epoch was changed without one. In the second case no broker can
		// become the controller until this broker's /controller is removed.
		return false, c.deleteControllerZnode(mine, reasonLeftBehind)
	}
	epoch, err := zkstate.DecodeControllerEpoch(read[0].Data)
	if err != nil {
		return false, err
	}
	switch {
	case epoch != c.lastEpoch:
		return true, c.becomeController(epoch, read[0].Stat.Version) // the election's response was lost
	case c.justResigned:
		return true, nil // the znode could not be deleted, and TimerElect is set
	}
	// The term has ended although its session has not, as in a long ZooKeeper outage. The controller
	// stays on this broker, as on Kafka. Unlike a deletion, a write needs no permission on the root znode.
	return c.claimEpoch(epoch+1, read[0].Stat.Version, zkstate.Set(zkstate.ControllerPath, c.controllerZnode(), zkstate.AnyVersion))
}

// logDenial logs an error if ZooKeeper's ACLs have caused err, which no retry changes.
func (c *Core) logDenial(err error, action, needs string) {
	if errors.Is(err, zkstate.ErrNoAuth) {
		c.logf(LogError, "Cannot %s: ZooKeeper's ACLs deny it (NoAuth); the brokers need %s", action, needs)
	}
}

// becomeController makes this broker the controller in the given controller epoch. version is the
// znode version of /controller_epoch, which all later writes check.
func (c *Core) becomeController(epoch, version int32) error {
	c.lastEpoch = epoch
	c.cluster, c.zk.Fence = newCluster(epoch), version
	c.cluster.deleted = c.newUndeletion()
	c.setStatus(StatusChanged{ControllerID: c.cfg.BrokerID, Active: true, Epoch: epoch})
	c.logf(LogInfo, "Broker %d successfully elected as the controller, with controller epoch %d", c.cfg.BrokerID, epoch)
	err := c.failover()
	if err == nil || endsControllership(err) {
		return err
	}
	return fmt.Errorf("%w: failover: %w", errIllegalState, err)
}

const reasonLeftBehind = "which this broker left behind when it was the controller"

// deleteControllerZnode deletes /controller, but only if it is still the znode that gone describes.
// The deletion is conditional on the version of /controller_epoch, which is read before the owner
// is checked again, so it fails if another controller is elected in between.
func (c *Core) deleteControllerZnode(gone owner, why string) error {
	read, err := c.zk.Read(zkstate.Get(zkstate.ControllerEpochPath))
	if err != nil || read[0].Err != nil {
		return err
	}
	if now, err := c.readControllerZnode(); err != nil || now != gone {
		return err
	}
	c.logf(LogWarn, "Removing %s, %s", zkstate.ControllerPath, why)
	return c.tryToDeleteControllerZnode(read[0].Stat.Version)
}

// tryToDeleteControllerZnode fails only if the session is over. The caller reads /controller to learn
// the outcome.
func (c *Core) tryToDeleteControllerZnode(fence int32) error {
	_, err := c.awaitZKBatch(ZKBatch{Multi: true, Fence: fence, Ops: []zkstate.Op{zkstate.Delete(zkstate.ControllerPath, zkstate.AnyVersion)}})
	if errors.Is(err, errAbandoned) || errors.Is(err, errSessionGone) {
		return err
	}
	c.logDenial(err, "delete "+zkstate.ControllerPath, "Delete on the cluster's root znode")
	return nil
}

// resignAndDeleteZnode resigns and deletes /controller. Another broker, or this one after a
// backoff, then starts from the state in ZooKeeper.
func (c *Core) resignAndDeleteZnode() error {
	if c.cluster == nil {
		return nil
	}
	fence := c.zk.Fence
	c.resign()
	c.justResigned = true
	c.emit(SetTimer{ID: TimerElect, After: electionBackoff})
	if err := c.tryToDeleteControllerZnode(fence); err != nil {
		return err
	}
	// /controller is deleted, or belongs to another broker by now. Read it and set the watch.
	return c.checkControllerZnode()
}
