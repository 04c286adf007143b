package states

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/app/faults"
	"barnabas/integration/lane"
	"barnabas/zkstate"
)

// condition is a set of states.
type condition int

const (
	whole condition = 1 << iota
	brokerDown
	moveRunning
	interrupted
	topicsHidden
	rackMissing
	noController
)

// state is a column of the matrix.
type state struct {
	is   condition
	name string
	// enter gets the scenes of all cells that share the cluster, after their preparation.
	enter func(first *scene, all []*scene)
	// obstacle is what a command must say if it does not reach its result.
	obstacle string
}

const downBroker, racklessBroker = 3, 2

var states = []state{
	{is: whole, name: "whole"},
	{is: brokerDown, name: "a broker down", enter: crashBroker,
		obstacle: `(?i)brokers? (id )?\[?3\b|did not respond.*: 3\b|is under-replicated|must be in sync`},
	{is: moveRunning, name: "a move running", obstacle: `(?i)being reassigned|reassignments? (is|are) (running|in progress)|existing (partition )?assignment|--additional|stalled|moving`,
		enter: startMoves},
	{is: interrupted, name: "interrupted and repeated", obstacle: `(?i)already|does not exist|UnknownTopicOrPartition|not found|no such|could not find|no deleted topic|existing partition assignment`},
	{is: topicsHidden, name: "topics hidden", obstacle: `(?i)may not describe|hidden|ACLs`, enter: hideTopic},
	{is: rackMissing, name: "a broker without a rack", obstacle: `broker.rack is missing|Not all brokers have rack information`, enter: removeRack},
	{is: noController, name: "no controller", obstacle: `(?i)controller`, enter: func(s *scene, _ []*scene) { s.blockController() }},
}

func crashBroker(s *scene, _ []*scene) {
	if s.moving(s.name) { // the ISRs do not become whole while a cell holds a reassignment
		require.ErrorContains(s, s.Crash(cancelled(), downBroker), "gave up waiting")
	} else {
		require.NoError(s, s.Crash(s.Context(), downBroker))
	}
	// This also takes the broker out of the test client's list. kgo sends FindCoordinator to any listed
	// broker, and does not retry it.
	s.eventually(func() error {
		brokers, err := s.admin.ListBrokers(s.Context())
		return equal("the number of brokers", len(brokers), len(racks)-1, err)
	})
}

// startMoves replaces the first replica of each cell's partition 0, under a throttle that stops it.
func startMoves(_ *scene, all []*scene) {
	for _, s := range all {
		replicas := s.assignment(s.name)[0].Replicas
		if len(replicas) == 0 || s.moving(s.name) { // its preparation has deleted or moved the topic
			continue
		}
		spare := int32(len(racks))
		for slices.Contains(replicas, spare) {
			spare--
		}
		s.holdCopying(s.name)
		s.move(s.name, append([]int32{spare}, replicas[1:]...))
		require.True(s, s.moving(s.name))
	}
}

// hideTopic adds a topic on every broker that the operator may not describe.
func hideTopic(s *scene, _ []*scene) {
	s.createTopic("hidden", "1:2:3,4:2:3")
	deny := kadm.NewACLs().Deny("User:operator").DenyHosts("*").Topics("hidden").Operations(kadm.OpAll).ResourcePatternType(kadm.ACLPatternLiteral)
	_, err := s.admin.CreateACLs(s.Context(), deny)
	require.NoError(s, err)
	for _, server := range s.Addrs() {
		s.eventually(func() error {
			if slices.Contains(strings.Fields(s.must("barnabas kafka-topics --list --command-config $CONFIG --bootstrap-server "+server)), "hidden") {
				return errors.New("the topic is still listed")
			}
			return nil
		})
	}
}

// removeRack edits a registration, since a cluster that starts like this cannot create its internal topics.
func removeRack(s *scene, _ []*scene) {
	path := zkstate.BrokerIDPath(racklessBroker)
	registration, err := zkstate.DecodeBroker(racklessBroker, s.znode(path))
	require.NoError(s, err)
	registration.Rack = nil
	_, err = s.zk.One(s.Context(), zkstate.Set(path, registration.Encode(), zkstate.AnyVersion))
	require.NoError(s, err)
	for id := range len(racks) {
		s.eventually(func() error {
			resp, err := kmsg.NewPtrMetadataRequest().RequestWith(s.Context(), s.client.Broker(id+1))
			if err == nil && !slices.ContainsFunc(resp.Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.Rack == nil }) {
				return errors.New("every broker has a rack")
			}
			return err
		})
	}
}

// row is a command with its result.
type row struct {
	// line follows "barnabas" in a shell. $N is the name of the row's topic, and of whatever else it needs.
	line     string
	replicas string // of that topic, if not defaultReplicas
	prepare  func(*scene)
	// result reads back from the cluster what an exit code of 0 promises. It gets the standard output.
	result check
	// stoppedBy are the states in which the command may name the obstacle instead. In all others it
	// must reach its result.
	stoppedBy condition
	// limitedBy are the states in which it may exit with 0 short of its result, if it warns of the obstacle:
	// a plan is the best one possible, and a mirror creates its topics once it can.
	limitedBy condition
	// alone is for a command that affects the whole cluster, or that takes seconds. It gets a cluster of
	// its own, and a run takes a sample of such cells.
	alone   bool
	configs []string // of the brokers; they need alone
}

type check func(s *scene, stdout string) error

const defaultReplicas = "1:2:3,4:2:3,2:3:4"

type cell struct {
	row
	state state
	index int
}

func (c cell) String() string { return c.state.name + "/" + c.line }

// TestEveryCommandInEveryState runs the cells that BARNABAS_CELLS selects, if that is set.
func TestEveryCommandInEveryState(t *testing.T) {
	lane.Long(t)
	selected := regexp.MustCompile(os.Getenv("BARNABAS_CELLS"))
	var slow []cell
	for _, st := range states {
		var shared []cell
		for i, r := range rows {
			switch c := (cell{r, st, i}); {
			case !selected.MatchString(c.String()):
			case r.alone:
				slow = append(slow, c)
			default:
				shared = append(shared, c)
			}
		}
		if len(shared) > 0 {
			t.Run(st.name, func(t *testing.T) { runCells(t, shared) })
		}
	}
	if selected.String() == "" {
		slow = lane.Sample(t, slow, 8)
	}
	for _, c := range slow {
		t.Run(fmt.Sprint(c.state.name, " alone ", c.index), func(t *testing.T) { runCells(t, []cell{c}) })
	}
}

// runCells runs cells of one state on one cluster.
func runCells(t *testing.T, cells []cell) {
	t.Parallel()
	site, st := newSite(t, cells[0].configs...), cells[0].state
	var scenes []*scene
	for _, c := range cells {
		s := site.scene(t, fmt.Sprint("case", c.index, "x"))
		replicas := c.replicas
		if replicas == "" {
			replicas = defaultReplicas
		}
		s.createTopic(s.name, replicas)
		if c.prepare != nil {
			c.prepare(s)
		}
		scenes = append(scenes, s)
	}
	if st.enter != nil {
		st.enter(scenes[0], scenes)
	}
	// Cells that wait for an obstacle overlap. Interrupted ones cannot, since a fault hits any client.
	var waiting sync.WaitGroup
	for i, c := range cells {
		run := func() {
			t.Run(c.line, func(t *testing.T) {
				scenes[i].T = t
				c.run(scenes[i])
			})
		}
		if st.is != interrupted && c.stoppedBy&st.is != 0 {
			waiting.Go(run)
		} else {
			run()
		}
	}
	waiting.Wait()
}

// Commands take a rate from $RATE, which holds a reassignment only until its command is interrupted.
const fullRate, standstill = "RATE=1000000000", "RATE=1"

func (c cell) run(s *scene) {
	line := "exec barnabas " + c.line
	if c.state.is == interrupted {
		s.interrupt(line)
	}
	mayStop := c.stoppedBy&c.state.is != 0
	obstacle := regexp.MustCompile(c.state.obstacle)
	p := s.begin(line, fullRate)
	// A command may wait for the obstacle to go, once it has named it.
	var named time.Time
	s.await(p, func() bool {
		if named.IsZero() && mayStop && c.state.is != interrupted && obstacle.MatchString(p.output()) {
			named = time.Now()
		}
		return !named.IsZero() && time.Since(named) > time.Second
	})
	if p.running() {
		s.Logf("waits: %s", p.output())
		return
	}
	code := s.exitCode(p)
	s.Logf("exit %d: %.600s\n%s", code, strings.Join(strings.Fields(p.stdout.String()), " "), p.stderr.String())
	if code != 0 {
		require.True(s, mayStop, "this state is no obstacle to the command")
		require.True(s, obstacle.MatchString(p.output()), "it does not name the obstacle")
	}
	if code == 0 && c.limitedBy&c.state.is != 0 && obstacle.MatchString(p.output()) {
		return
	}
	// A repetition may be refused only because the first run has done the work.
	if code == 0 || c.state.is == interrupted {
		assert.NoError(s, c.result(s, p.stdout.String()))
	}
}

// changingAPIs are those with which commands change something.
var changingAPIs = strings.Fields(`Produce OffsetCommit CreateTopics DeleteTopics DeleteRecords WriteTxnMarkers CreateAcls DeleteAcls AlterConfigs
	AlterReplicaLogDirs CreatePartitions CreateDelegationToken DeleteGroups ElectLeaders IncrementalAlterConfigs AlterPartitionReassignments
	OffsetDelete AlterClientQuotas AlterUserScramCredentials AlterShareGroupOffsets DeleteShareGroupOffsets`)

// interrupt runs a command, and ends it at the worst moment. One with a throttle gets Ctrl-C while its
// reassignment runs. Any other is killed while its first request of a changing API, which may be a dry
// run, is on the way. That request then takes effect.
func (s *scene) interrupt(line string) {
	if strings.Contains(line, "$RATE") {
		p := s.begin(line, standstill)
		s.await(p, func() bool { return s.moving(s.name) })
		_ = p.cmd.Process.Signal(os.Interrupt) // it may have ended
		s.Logf("interrupted with exit %d: %s", s.exitCode(p), p.output())
		return
	}
	var held []*faults.Fault
	for _, api := range changingAPIs {
		f, err := s.Faults().Add(faults.Rule{API: api, Delay: patience})
		require.NoError(s, err)
		held = append(held, f)
	}
	defer s.Faults().Clear()
	p := s.begin(line)
	s.await(p, func() bool { return slices.ContainsFunc(held, func(f *faults.Fault) bool { return f.Hits() > 0 }) })
	_ = p.cmd.Process.Kill()
	s.Logf("interrupted with exit %d: %s", s.exitCode(p), p.output())
}
