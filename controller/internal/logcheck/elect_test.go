package logcheck

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/base/lists"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/extension/logreport"
)

// logOf returns a log that was written in one leader epoch.
func logOf(doubt logreport.Doubt, highWatermark int64, epoch int32, end int64) replicaLog {
	l := logreport.Log{Doubt: doubt, End: end, HighWatermark: highWatermark, Committed: highWatermark}
	if end > 0 {
		l.Epochs = []logreport.Epoch{{Epoch: epoch}}
	}
	return replicaLog{Log: l}
}

// withEpoch returns the log with more records, written in a later leader epoch, up to offset end.
func (l replicaLog) withEpoch(epoch int32, end int64) replicaLog {
	l.Epochs, l.End = append([]logreport.Epoch{{Epoch: epoch, Start: l.End}}, l.Epochs...), end
	return l
}

// compacted returns the log with only its last leader epoch.
func (l replicaLog) compacted() replicaLog {
	l.Epochs = l.Epochs[:1]
	return l
}

func TestTheMostCompleteLogIsElected(t *testing.T) {
	const sure, unverified, suspect = logreport.None, logreport.Unverified, logreport.Suspect
	type logs = map[int32]replicaLog
	empty := logOf(suspect, 0, 0, 0)
	kafka := func(end int64) replicaLog { return replicaLog{Log: logreport.Log{End: end}} }
	for name, c := range map[string]struct {
		isr                      []int32
		logs                     logs    // the logs that the online replicas have reported
		silent                   []int32 // replicas that are online and have not reported their logs
		adding                   []int32
		unclean, overdue, waited bool
		two                      bool // the replication factor is 2

		elected          []int32 // the expected leader, followed by the rest of the ISR
		pending, missing []int32
		loss             extension.LossCause
	}{
		"an intact last member leads at once": {isr: ids(1), logs: logs{1: logOf(sure, 5, 1, 5)}, silent: ids(2), elected: ids(1)},
		"an emptied last member waits":        {isr: ids(1), logs: logs{1: empty}, missing: ids(2, 3)},
		"for every other replica":             {isr: ids(1), logs: logs{1: empty, 2: logOf(sure, 5, 1, 5)}, missing: ids(3)},
		"the longest of one epoch":            {isr: ids(1), logs: logs{1: empty, 2: logOf(sure, 5, 1, 5), 3: logOf(sure, 5, 1, 7)}, elected: ids(3)},
		"the epoch before the length": {isr: ids(1),
			logs: logs{1: empty, 2: logOf(sure, 3, 1, 9), 3: logOf(sure, 3, 1, 3).withEpoch(2, 5)}, elected: ids(3)},
		"a false alarm stays in the ISR": {isr: ids(2),
			logs: logs{1: logOf(sure, 5, 1, 5), 2: logOf(suspect, 5, 1, 5), 3: logOf(sure, 2, 1, 2)}, elected: ids(2)},
		"a later epoch that was never committed loses": {isr: ids(1),
			logs: logs{1: empty, 2: logOf(sure, 4, 1, 4).withEpoch(2, 5), 3: logOf(sure, 5, 1, 5)}, elected: ids(3)},
		"also against a member whose high watermark lags": {isr: ids(1),
			logs: logs{1: logOf(suspect, 2, 1, 5), 2: logOf(sure, 4, 1, 4).withEpoch(2, 5), 3: logOf(sure, 2, 1, 2)}, elected: ids(1)},
		"a member without doubt is not believed against a high watermark": {isr: ids(1),
			logs: logs{1: logOf(sure, 3, 1, 3), 2: logOf(sure, 5, 1, 5)}, missing: ids(3)},
		"unless an unclean election has given that up": {isr: ids(1),
			logs: logs{1: logOf(sure, 2, 1, 2).withEpoch(3, 3), 2: logOf(sure, 5, 1, 5)}, elected: ids(1)},
		"records that were given up do not count against a longer replica": {isr: ids(1), elected: ids(3), logs: logs{
			1: logOf(suspect, 5, 1, 3).withEpoch(2, 5), 2: logOf(sure, 6, 1, 6), 3: logOf(sure, 3, 1, 3).withEpoch(2, 8)}},
		"nor those of a compacted log": {isr: ids(1), elected: ids(3), logs: logs{
			1: logOf(suspect, 12, 1, 8).withEpoch(6, 12).compacted(),
			2: logOf(sure, 24, 1, 20).withEpoch(4, 24).compacted(), 3: logOf(sure, 8, 1, 8).withEpoch(6, 16)}},
		"nor those of a compacted log, beside an emptied member": {isr: ids(1), elected: ids(3), logs: logs{1: empty,
			2: logOf(sure, 24, 1, 20).withEpoch(4, 24).compacted(), 3: logOf(sure, 16, 1, 8).withEpoch(6, 16).compacted()}},
		"an epoch whose start was compacted is no divergence": {isr: ids(1), elected: ids(3), logs: logs{
			1: logOf(suspect, 12, 1, 8).withEpoch(6, 12), 2: empty, 3: logOf(sure, 0, 1, 14).withEpoch(6, 16).compacted()}},

		"a member that lost power waits": {isr: ids(1, 2), logs: logs{1: logOf(unverified, 0, 1, 5)}, missing: ids(2, 3)},
		"so do two":                      {isr: ids(1, 2, 3), logs: logs{1: logOf(unverified, 0, 1, 3), 2: logOf(unverified, 0, 1, 5)}, missing: ids(3)},
		"a replica that left after the last member lost power wins": {isr: ids(1),
			logs: logs{1: logOf(unverified, 0, 1, 3), 2: logOf(sure, 2, 1, 5), 3: empty}, elected: ids(2), loss: extension.LossCompared},
		"also in an unclean election": {isr: ids(1), unclean: true,
			logs: logs{1: logOf(unverified, 0, 1, 3), 2: logOf(sure, 2, 1, 5)}, elected: ids(2), loss: extension.LossUnclean},
		"a majority stops waiting": {isr: ids(1, 2, 3), waited: true,
			logs: logs{1: empty, 2: logOf(suspect, 0, 1, 5)}, elected: ids(2), loss: extension.LossTimed},
		"but not without an ISR member": {isr: ids(1), waited: true, logs: logs{2: logOf(sure, 5, 1, 5), 3: logOf(sure, 5, 1, 5)}},
		"a minority does not":           {isr: ids(1, 2, 3), waited: true, logs: logs{1: logOf(unverified, 0, 1, 5)}, missing: ids(2, 3)},
		"nor does one of two":           {isr: ids(1), two: true, waited: true, logs: logs{1: logOf(suspect, 0, 1, 5)}, missing: ids(2)},
		"unless it is the last member and has no sign of a loss": {isr: ids(1), two: true, waited: true,
			logs: logs{1: logOf(unverified, 0, 1, 5)}, elected: ids(1), loss: extension.LossTimed},
		"a replica that is being added is waited for": {isr: ids(1), adding: ids(2, 3), logs: logs{1: empty}, missing: ids(2, 3)},
		"but is not needed for a majority": {isr: ids(1), adding: ids(2, 3), waited: true,
			logs: logs{1: empty}, elected: ids(1), loss: extension.LossTimed},
		"a trusted member loses to a longer one": {isr: ids(1, 2, 3), logs: logs{1: logOf(sure, 0, 1, 3), 2: logOf(sure, 0, 1, 5)}, elected: ids(2)},
		"equal members stay": {isr: ids(1, 2, 3),
			logs: logs{1: empty, 2: logOf(unverified, 0, 1, 5), 3: logOf(unverified, 4, 1, 5)}, elected: ids(2, 3)},
		"a member that stopped cleanly is enough": {isr: ids(1, 2, 3), logs: logs{1: empty, 3: logOf(sure, 5, 1, 5)}, elected: ids(3)},
		"an online member is waited for":          {isr: ids(1, 2), logs: logs{2: logOf(sure, 5, 1, 5)}, silent: ids(1), pending: ids(1)},
		"but not for ever":                        {isr: ids(1, 2), logs: logs{2: logOf(sure, 5, 1, 5)}, silent: ids(1), overdue: true, elected: ids(2)},

		"unclean: the most complete of the online": {isr: ids(1), unclean: true, logs: logs{2: logOf(sure, 2, 1, 2), 3: logOf(sure, 2, 1, 4)}, elected: ids(3)},
		"unclean: an emptied member, if alone":     {isr: ids(1), unclean: true, logs: logs{1: empty}, elected: ids(1)},
		"unclean: waits for the online":            {isr: ids(1), unclean: true, logs: logs{2: logOf(sure, 2, 1, 2)}, silent: ids(3), pending: ids(3)},
		"unclean: but not for ever":                {isr: ids(1), unclean: true, logs: logs{2: logOf(sure, 2, 1, 2)}, silent: ids(3), overdue: true, elected: ids(2)},

		"Kafka's logs are compared by length": {isr: ids(1), logs: logs{1: empty, 2: logOf(sure, 3, 4, 5), 3: kafka(7)}, elected: ids(3)},
		"an unknown length is waited for":     {isr: ids(1), logs: logs{1: empty, 2: kafka(5), 3: {length: lengthFailed}}, missing: ids(3)},
		"and beats an empty log":              {isr: ids(1), unclean: true, logs: logs{1: empty, 3: {length: lengthFailed}}, elected: ids(3)},
	} {
		t.Run(name, func(t *testing.T) {
			in := Partition{Leader: noLeader, ISR: c.isr, Replicas: ids(1, 2, 3), Unclean: c.unclean, Adding: c.adding}
			k, now := Check{round: round{logs: c.logs}}, time.Unix(1, 0)
			if k.overdue = c.overdue; c.waited {
				k.waitEnds = now
			}
			if c.two {
				in.Replicas = ids(1, 2)
			}
			in.Online = append(lists.SortedKeys(c.logs), c.silent...)
			k.unconfirmed = lists.Filter(c.isr, func(id int32) bool { l, told := c.logs[id]; return !told || l.Doubt != sure })
			v := k.Elect(in, now)
			assert.Equal(t, c.elected != nil, v.Elected)
			if v.Elected {
				assert.Equal(t, c.elected, append(ids(v.Leader), lists.Without(v.ISR, ids(v.Leader))...))
			}
			assert.ElementsMatch(t, c.pending, v.Pending)
			if !v.Elected {
				assert.ElementsMatch(t, c.missing, v.Missing)
			}
			if c.loss != "" || k.HasTrustedMember(in) || !v.Elected {
				assert.Equal(t, c.loss, v.Loss)
			} else {
				assert.NotEmpty(t, v.Loss, "no member is trusted")
			}
		})
	}
}

func TestOnlyLogsWithoutASignOfALossAgree(t *testing.T) {
	crashed, older := logOf(logreport.Unverified, 2, 1, 5), logOf(logreport.Outdated, 5, 1, 5)
	shortened, emptied := logOf(logreport.Shortened, 2, 1, 5), logOf(logreport.Suspect, 0, 0, 0)
	moved := logOf(logreport.Outdated, 0, 1, 5)
	killed := func(committed, end int64) replicaLog {
		l := logOf(logreport.Unverified, committed, 1, end)
		l.SameBoot = true
		return l
	}
	behind, both, last := logOf(logreport.None, 3, 1, 3), []int32{1, 2}, []int32{1}
	for name, c := range map[string]struct {
		isr      []int32
		one, two replicaLog
		want     bool
	}{
		"equal after a power cut":           {both, crashed, crashed, true},
		"equal older copies":                {both, older, older, true},
		"a replica that had left is behind": {last, crashed, behind, true},
		"behind an older copy":              {last, older, behind, false},
		"behind a moved log":                {last, moved, logOf(logreport.Outdated, 0, 1, 3), true},
		"ahead of a moved log":              {last, moved, logOf(logreport.Outdated, 0, 1, 6), false},
		"a member is behind":                {both, crashed, logOf(logreport.Unverified, 2, 1, 4), false},
		"killed during a write":             {both, killed(4, 5), killed(2, 4), true},
		"killed, but one has rebooted":      {both, crashed, killed(2, 4), false},
		"killed, and lacks a commit":        {both, killed(5, 5), killed(2, 4), false},
		"a former leader is ahead":          {last, crashed, logOf(logreport.None, 5, 1, 6), true},
		"ahead with committed records":      {last, crashed, logOf(logreport.None, 6, 1, 6), false},
		"ahead of an older copy":            {last, older, logOf(logreport.None, 5, 1, 6), false},
		"a former leader has diverged":      {last, crashed.withEpoch(2, 7), logOf(logreport.None, 5, 1, 8), true},
		"another epoch":                     {both, crashed, logOf(logreport.Unverified, 2, 1, 2).withEpoch(2, 5), false},
		"equally shortened":                 {both, shortened, shortened, false},
		"equally emptied":                   {both, emptied, emptied, false},
		"more was committed":                {last, crashed, replicaLog{Log: logreport.Log{End: 5, Committed: 6}}, false},
	} {
		k := Check{round: round{unconfirmed: c.isr, logs: map[int32]replicaLog{1: c.one, 2: c.two}}}
		v := k.Elect(Partition{Leader: noLeader, ISR: c.isr, Replicas: both, Online: both}, time.Time{})
		assert.Equal(t, []any{extension.LossCompared, c.want}, []any{v.Loss, v.Agreed}, name)
	}
}
