package apache

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"slices"

	"github.com/sirupsen/logrus"

	"barnabas/internal/base/phrase"
	"barnabas/zkstate/embedded/core"
	"barnabas/zkstate/embedded/proto"
)

// Options are an operator's decisions to accept what Load otherwise refuses.
type Options struct {
	SnapshotOnly bool // accept a snapshot without any transaction log
	TrustEmpty   bool // snapshot.trust.empty: without a snapshot, the log may begin in any epoch
	IgnoreDigest bool // digest.enabled=false: do not verify the tree's digests
}

// Data is the state that Load read from a server's files.
type Data struct {
	core.State
	// ZooKeeper's leader election compares Epoch, then LastTxn. If the epoch has no transaction
	// yet, State.Zxid is above LastTxn, because clients have already seen the epoch's first zxid.
	Epoch, LastTxn int64
}

// maxDigestChecks limits the digest checks. Each epoch in the logs needs one, and each reads the
// whole tree.
const maxDigestChecks = 20

// replay is the state of a Load.
type replay struct {
	snapshot    // the state so far; its digest is that of the last replayed change
	opt         Options
	log         *logrus.Entry
	from        File             // the snapshot file; zero if there is none
	snapshotEnd int64            // the highest zxid in the snapshot
	checks      int              // the number of digest checks
	last        int64            // the last zxid applied
	applied     map[int64]uint32 // a checksum of each applied transaction's header
}

// Load reads the newest finished snapshot and the transactions after it. It writes nothing.
func Load(f Files, opt Options, log *logrus.Entry) (Data, error) {
	if err := f.checkDirs(); err != nil {
		return Data{}, err
	}
	epoch, member, err := f.epoch()
	if err != nil {
		return Data{}, err
	}
	r := &replay{opt: opt, log: log, applied: map[int64]uint32{}}
	unfinished, err := r.readSnapshot(f.Snapshots)
	if err != nil {
		return Data{}, err
	}
	// ZooKeeper creates a log as soon as it has its first session. So a missing log is an error,
	// except for an exported snapshot that no server has opened yet.
	if len(f.Logs) == 0 && !opt.SnapshotOnly && (!r.exported || member) {
		return Data{}, fmt.Errorf("%s has no transaction log, and a snapshot alone lacks the latest changes. Set dataLogDir to "+
			"where ZooKeeper wrote its logs, or accept the snapshot with `barnabas zookeeper import --snapshot-only`", f.LogDir)
	}
	if len(f.Logs) == 0 {
		log.Warnf("%s has no transaction log; importing the snapshot alone", f.LogDir)
	}
	r.addSystemNodes()
	r.findSnapshotEnd()
	if r.snapshotEnd > r.last {
		log.Infof("The snapshot is fuzzy: it was written between zxids 0x%x and 0x%x", r.last, r.snapshotEnd)
	}
	if err := r.readLogs(f.Logs); err != nil {
		return Data{}, err
	}
	for _, u := range unfinished {
		if _, logged := r.applied[u.zxid]; !logged && u.zxid != r.from.Zxid {
			return Data{}, fmt.Errorf("%w, and the older files do not lead to its zxid. Import the other members or restore a backup; "+
				"to import the older data, move this file away", u.err)
		}
		log.Warnf("Skipped a snapshot, as ZooKeeper does after a crash; the logs hold its data: %v", u.err)
	}
	if r.snapshotEnd > r.last && len(f.Logs) > 0 {
		return Data{}, fmt.Errorf("%s holds changes up to zxid 0x%x, but the logs in %s end at 0x%x: a log is missing or truncated. "+
			"Import the other members, or restore a backup", r.from.Path, r.snapshotEnd, f.LogDir, r.last)
	}
	// A digest mismatch here is only a warning: a ZooKeeper leader computes digests in advance, and
	// can get them wrong while other writes are pending.
	if !opt.IgnoreDigest && r.snapshotEnd <= r.last {
		if err := r.checkDigest(r.digest); err != nil {
			log.Warnf("Digest mismatch, which ZooKeeper too only logs: %v. Concurrent writes can cause it; "+
				"if it recurs in this server's log, the server has diverged from its leader", err)
		}
	}
	return r.finish(max(r.last, r.snapshotEnd), epoch)
}

// checkDirs rejects snapshots or logs in the wrong directory, as ZooKeeper does. They show that
// the config names the wrong directories.
func (f Files) checkDirs() error {
	check := func(files []File, dir string) error {
		if i := slices.IndexFunc(files, func(file File) bool { return filepath.Dir(file.Path) != dir }); i >= 0 {
			return fmt.Errorf("%s belongs in %s: check dataDir and dataLogDir", files[i].Path, dir)
		}
		return nil
	}
	return cmp.Or(check(f.Snapshots, f.SnapshotDir), check(f.Logs, f.LogDir))
}

type unfinishedSnapshot struct {
	zxid int64
	err  error
}

func (r *replay) readSnapshot(files []File) (unfinished []unfinishedSnapshot, err error) {
	for _, file := range slices.Backward(files) {
		r.log.Infof("Reading %s", file.Path)
		s, err := openSnapshot(file.Path, func(nodes int) { r.log.Infof("Read %d znodes", nodes) })
		_, damaged := errors.AsType[*Damage](err)
		switch {
		case err == nil:
			r.snapshot, r.from, r.last = s, file, file.Zxid
			return unfinished, nil
		case errors.Is(err, errUnfinished):
			unfinished = append(unfinished, unfinishedSnapshot{file.Zxid, err})
		case damaged:
			return nil, fmt.Errorf("%w. To import from an older snapshot and the logs after it, move this file away", err)
		default:
			return nil, err
		}
	}
	r.tree = newTree() // ZooKeeper 3.4 writes its first snapshot only after many transactions
	return unfinished, nil
}

// findSnapshotEnd sets snapshotEnd to the highest zxid in the snapshot. It skips the config node,
// whose zxid each member sets by itself.
func (r *replay) findSnapshotEnd() {
	r.snapshotEnd = r.digest.zxid
	for path, n := range r.nodes {
		if path != configPath {
			r.snapshotEnd = max(r.snapshotEnd, n.Meta.Mzxid, n.Meta.Pzxid)
		}
	}
}

// readLogs replays from the last log that begins at or before the snapshot.
func (r *replay) readLogs(files []File) error {
	for len(files) > 1 && files[1].Zxid <= r.from.Zxid {
		files = files[1:]
	}
	for _, file := range files {
		r.log.Infof("Reading %s", file.Path)
		if err := withLog(file.Path, r.readLog); err != nil {
			return err
		}
	}
	return nil
}

func (r *replay) readLog(l logFile) error {
	end, err := l.eachTxn(func(_ int64, body []byte) error {
		if isNew, err := r.checkOrder(body); !isNew {
			return err
		}
		d, err := r.apply(body)
		if err != nil {
			return err
		}
		if opOf(body) != proto.OpError { // a failed txn has no digest and changes nothing
			r.digest = d
		}
		if len(r.applied)%progressEvery == 0 {
			r.log.Infof("Replayed %s", phrase.Count(len(r.applied), "transaction"))
		}
		return r.checkNewEpoch(d)
	})
	if err != nil {
		return err
	}
	torn, err := l.checkTail(end)
	if torn {
		r.log.Warnf("Ignored a torn transaction at byte %d of %s, as ZooKeeper does after a crash", end, l.path)
	}
	return err
}

// checkNewEpoch verifies the tree against the digest of an epoch's first transaction. Zxids alone
// cannot reveal that the last transactions of the previous epoch are missing, but the digest can.
// This digest is reliable, since no other write was pending when it was computed.
func (r *replay) checkNewEpoch(d digest) error {
	if r.opt.IgnoreDigest || uint32(d.zxid) != 1 || d.zxid <= r.snapshotEnd || r.checks == maxDigestChecks {
		return nil
	}
	r.checks++
	if err := r.checkDigest(d); err != nil {
		return fmt.Errorf("%w: transactions are missing, or this member has diverged from its leader. Import the other members, "+
			"or set digest.enabled=false to import the tree as it is", err)
	}
	return nil
}

// checkOrder checks that no transaction is missing before this one. isNew is false for a
// transaction that was already applied, since an ensemble member may log one twice.
func (r *replay) checkOrder(body []byte) (isNew bool, err error) {
	zxid, sum := zxidOf(body), crc32.ChecksumIEEE(body[:txnHeaderBytes])
	opensEpoch := zxid>>32 > r.last>>32 && uint32(zxid) == 1
	switch earlier, twice := r.applied[zxid]; {
	case zxid <= r.from.Zxid, twice && earlier == sum:
		return false, nil
	case zxid <= r.last:
		return false, fmt.Errorf("transaction 0x%x follows 0x%x: the logs are not of one history", zxid, r.last)
	case r.from.Path == "" && r.last == 0 && zxid > 1<<32+1 && opensEpoch && !r.opt.TrustEmpty:
		return false, fmt.Errorf("there is no snapshot, and the logs begin at zxid 0x%x. If nothing was written before that, "+
			"set snapshot.trust.empty=true", zxid)
	case zxid != r.last+1 && !opensEpoch:
		return false, fmt.Errorf("the transactions between 0x%x and 0x%x are missing: a log or snapshot was deleted or truncated", r.last, zxid)
	}
	r.applied[zxid], r.last = sum, zxid
	return true, nil
}

// finish turns the tree into the embedded server's state.
func (r *replay) finish(last, epoch int64) (Data, error) {
	if n := r.removeOrphans(last); n > 0 {
		r.log.Warnf("Removed %s ended, as ZooKeeper does at its start", phrase.CountAs(n, "ephemeral znode whose session has", "ephemeral znodes whose sessions have"))
	}
	d := Data{State: r.state(max(last, epoch<<32)), Epoch: max(epoch, last>>32), LastTxn: last}
	for i := range d.Nodes {
		n := &d.Nodes[i]
		_, ephemeral := r.sessions[n.Meta.Owner]
		switch {
		case n.ACL == nil:
			return Data{}, fmt.Errorf("%s: the ACL of znode %.200q is neither in the snapshot nor in the logs", r.from.Path, n.Path)
		case ephemeral && n.Meta.Owner>>56 == ttlPrefix>>56:
			return Data{}, fmt.Errorf("znode %.200q belongs to session 0x%x, and ids that begin with 0xff mark TTL nodes in the embedded "+
				"server. End that session first; server id 255 gives such ids", n.Path, uint64(n.Meta.Owner))
		case !ephemeral && n.Meta.Owner != containerOwner && ownerHasPrefix(n.Meta.Owner, oldTTLPrefix):
			n.Meta.Owner |= ttlPrefix
		case n.Path == configPath:
			d.Zxid = max(d.Zxid, n.Meta.Mzxid)
		}
	}
	for _, s := range d.Sessions {
		d.ImportedSessions = append(d.ImportedSessions, s.ID)
	}
	if _, err := core.New(core.Options{}, d.State, core.Now{}); err != nil {
		return Data{}, fmt.Errorf("the files do not give a valid tree: %w", err)
	}
	return d, nil
}
