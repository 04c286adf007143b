package detector

import "time"

// Session implements statetopic.Sessions, for the coordinators' leader leases.
func (d *Detector) Session() (id int64, sessionNumber int) { return d.cfg.ZK.Session() }

// Alive implements statetopic.Sessions. It reports the ZooKeeper session as not alive while this
// broker may have been fenced, which ends the leases.
func (d *Detector) Alive(sessionNumber int) bool {
	return d.cfg.ZK.Alive(sessionNumber) && (d.off() || !d.MetadataOutdated() && time.Now().Before(*d.leaseValidUntil.Load()))
}
