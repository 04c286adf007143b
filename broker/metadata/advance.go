package metadata

// Advance applies what a broker has read from ZooKeeper while the controller cannot reach it: the
// controller, and for each topic the states of some partitions. It takes only what is newer than
// the cache, and adds or removes no broker, topic or partition.
func (c *Cache) Advance(controller, controllerEpoch int32, topics []Topic) {
	c.updateMu.Lock()
	defer c.updateMu.Unlock()
	old := c.Load()
	u := newUpdate(old)
	// The controller epoch stays, so that the requests which are still to come apply as usual.
	u.next.ControllerID, u.next.ControllerEpoch = old.ControllerID, old.ControllerEpoch
	u.next.Brokers, u.next.brokerIDs, u.next.removals = old.Brokers, old.brokerIDs, old.removals
	if controllerEpoch > old.ControllerEpoch && old.Brokers[controller] != nil {
		u.next.ControllerID = controller
	}
	for _, t := range topics {
		known := old.Topic(t.Name)
		if known == nil || known.ID != t.ID {
			continue
		}
		for _, p := range t.Partitions {
			if i, found := known.search(p.ID); found && p.PartitionEpoch > known.Partitions[i].PartitionEpoch {
				state := *p
				state.OfflineReplicas = known.Partitions[i].OfflineReplicas
				u.writableTopic(t.Name).Partitions[i] = &state
			}
		}
	}
	if len(u.ownedTopics) > 0 || u.next.ControllerID != old.ControllerID {
		c.current.Store(u.next)
	}
}
