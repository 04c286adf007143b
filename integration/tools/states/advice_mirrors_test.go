package states

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/app/localcluster"
	"barnabas/integration/lane"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
)

// The states of the findings about mirrors.

func skipRecordsOfMirror(s *scene) {
	createMirror(s)
	s.must("barnabas mirror pause $N")
	s.onOther("produce $N-copy < lines")
	s.onOther("topic delete-records $N-copy:0 --before-offset 3 --yes")
	s.must("barnabas mirror resume $N")
}

// truncateSource lets the source's only broker lose the records that were copied last.
func truncateSource(s *scene) {
	createMirror(s)
	segment := filepath.Join(s.other().Dir(), "broker-1", s.expand("$N-copy-0"), "00000000000000000000.log")
	before, err := os.Stat(segment)
	require.NoError(s, err)
	s.onOther("produce $N-copy < lines")
	s.eventually(func() error { return endOffset("$N-copy", 4)(s, "") })
	require.NoError(s, s.other().Crash(s.Context(), 1))
	require.NoError(s, os.Truncate(segment, before.Size()))
	require.NoError(s, s.other().Restart(s.Context(), 1))
}

func deleteSource(s *scene) {
	createMirror(s)
	s.onOther("topic delete $N-copy --yes")
}

// recreateSource needs brokers that keep no deleted topics: others replace the copy by themselves.
func recreateSource(s *scene) {
	deleteSource(s)
	s.onOther("topic create $N-copy --partitions 1")
}

// moveSource starts the source again at another address, and writes a file with that.
func moveSource(s *scene) {
	cfg := localcluster.Config{Brokers: 1, Dir: s.TempDir(), Log: func(int) io.Writer { return io.Discard }}
	source := start(s.T, cfg)
	s.other = func() *localcluster.Cluster { return source }
	createMirror(s)
	old := source.Addrs()[0]
	require.NoError(s, source.Close())
	taken, err := net.Listen("tcp", old)
	require.NoError(s, err)
	source = start(s.T, cfg)
	require.NoError(s, taken.Close())
	s.write("mirror.yaml", mirrorFile(source.Addrs()[0], "$N-copy")+"replication-factor: 3\n")
}

func loseSource(s *scene) {
	createMirror(s)
	require.NoError(s, s.other().Crash(s.Context(), 1))
}

// createConflict creates a selected topic in both clusters, and writes a file that excludes it.
func createConflict(s *scene) {
	writeMirror(s)
	definition := mirrorFile(s.other().Addrs()[0], "$N-.*")
	s.write("mirror.yaml", definition)
	s.must("barnabas mirror create mirror.yaml")
	s.createTopic(s.expand("$N-twin"), "1:2:3")
	s.onOther("topic create $N-twin --partitions 1")
	s.write("mirror.yaml", strings.Replace(definition, "['$N-.*']", "{include: ['$N-.*'], exclude: ['$N-twin']}", 1))
}

// forgetDrill moves the start of a drill back by two hours.
func forgetDrill(s *scene) {
	createMirror(s)
	s.must("barnabas mirror drill start $N --yes")
	topic, err := mirrorstate.DecodeTopic(s.znode(copyZnode))
	require.NoError(s, err)
	topic.Report.Time -= (2 * time.Hour).Milliseconds()
	_, err = s.zk.One(s.Context(), zkstate.Set(s.expand(copyZnode), topic.Encode(), zkstate.AnyVersion))
	require.NoError(s, err)
}

// The advice is to bring the brokers back. Its command only says what the promotion waits for.
func TestARepeatedFailoverNamesWhatAStuckPromotionWaitsFor(t *testing.T) {
	lane.Long(t)
	t.Parallel()
	s := newSite(t).scene(t, "orders")
	s.createTopic(s.name, "1:2:3")
	writeMirror(s)
	s.write("mirror.yaml", mirrorFile(s.other().Addrs()[0], "$N-copy")+"replication-factor: 1\n")
	s.must("barnabas mirror create mirror.yaml")
	s.eventually(func() error { return endOffset("$N-copy", 2)(s, "") })
	s.move(s.expand("$N-copy"), []int32{4})
	s.eventually(func() error {
		return equal("whether the copy is reassigned", s.moving(s.expand("$N-copy")), false, nil)
	})
	require.NoError(t, s.Stop(t.Context(), 4))

	topic, err := mirrorstate.DecodeTopic(s.znode(copyZnode))
	require.NoError(t, err)
	topic.State = mirrorstate.Promoting
	topic.MinEpoch += 100
	topic.Report = &mirrorstate.Report{Time: time.Now().Add(-2 * time.Minute).UnixMilli()}
	_, err = s.zk.One(t.Context(), zkstate.Set(s.expand(copyZnode), topic.Encode(), zkstate.AnyVersion))
	require.NoError(t, err)
	stuck := advice{rule: "mirror_promotion_stuck", typed: "mirror failover $N --yes --timeout 5s"}
	var commands []string
	s.eventually(func() error {
		commands, _ = stuck.commands(s)
		return equal("the commands that doctor advises", len(commands), 1, nil)
	})

	p := s.begin(commands[0])
	assert.NotZero(t, s.exitCode(p))
	assert.Regexp(t, "orders-copy-0.*leader", p.output())
	assert.NoError(t, s.tryWrite())

	require.NoError(t, s.Restart(t.Context(), 4))
	s.eventually(func() error {
		_, found := stuck.commands(s)
		return equal("whether doctor still has the finding", found, false, nil)
	})
}
