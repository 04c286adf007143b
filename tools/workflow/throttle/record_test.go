package throttle

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/purecore"
	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// fake is a cluster with the topics a and b, and the commands of one user.
type fake struct {
	t        *testing.T
	mu       sync.Mutex
	configs  map[Key]string
	moves    cluster.Moves
	alive    []int32
	hides    bool
	path     string
	notes    []string
	defaults map[string]bool // the names of the cluster-wide broker configs
}

func (f *fake) ThrottledReplicasOf(_ context.Context, topics []string) (map[string]cluster.ThrottledReplicas, error) {
	lists := map[string]cluster.ThrottledReplicas{}
	for _, topic := range topics {
		lists[topic] = cluster.ThrottledReplicas{Leaders: f.configs[leaders(topic)], Followers: f.configs[followers(topic)]}
	}
	return lists, nil
}

func (f *fake) BrokerConfig(_ context.Context, id int32) (list []cluster.DescribedSetting, _ error) {
	for k, value := range f.configs {
		if k.Topic == "" && k.Broker == id {
			s := cluster.DescribedSetting{Name: k.Name, Source: kmsg.ConfigSourceDynamicBrokerConfig}
			if !f.hides {
				s.Value = &value
			}
			list = append(list, s)
		}
	}
	return list, nil
}

func (f *fake) AlterConfigs(_ context.Context, _ bool, resources ...kmsg.IncrementalAlterConfigsRequestResource) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range resources {
		for _, c := range r.Configs {
			assert.LessOrEqual(f.t, max(len(c.Name), len(*cmp.Or(c.Value, new("")))), longestString)
			if r.ResourceName == "" {
				delete(f.defaults, c.Name)
				if c.Value != nil {
					f.defaults[c.Name] = true
				}
				continue
			}
			k := Key{Topic: r.ResourceName, Name: c.Name}
			if id, err := strconv.Atoi(r.ResourceName); err == nil {
				k = Key{Broker: int32(id), Name: c.Name}
			}
			delete(f.configs, k)
			if c.Value != nil {
				f.configs[k] = *c.Value
			}
		}
	}
	return nil
}

func (f *fake) DefaultBrokerConfig(context.Context) (list []cluster.DescribedSetting, _ error) {
	for name := range f.defaults {
		list = append(list, cluster.DescribedSetting{Name: name})
	}
	return list, nil
}

func (f *fake) EndThrottles(context.Context, []string, []int32) error {
	clear(f.configs)
	return nil
}

func (f *fake) Brokers(context.Context) (list []cluster.Broker, _ int32, _ error) {
	for _, id := range f.alive {
		list = append(list, cluster.Broker{ID: id})
	}
	return list, 1, nil
}

func (f *fake) Moves(context.Context) (cluster.Moves, error)      { return f.moves, nil }
func (f *fake) ThrottledTopics(context.Context) ([]string, error) { return []string{"a", "b"}, nil }

// command is a new process.
func (f *fake) command() *Record {
	return &Record{Cluster: f, Path: f.path, Note: func(text string) { f.notes = append(f.notes, text) }}
}

func (f *fake) start(r *Record, moves cluster.Moves, rate int64) Skipped {
	skipped, err := r.Set(f.t.Context(), f.moves, moves, rate, func() error { maps.Copy(f.moves, moves); return nil })
	require.NoError(f.t, err)
	return skipped
}

// end ends reassignments as the cancel command does.
func (f *fake) end(r *Record, moves cluster.Moves) {
	maps.DeleteFunc(f.moves, func(at plan.Partition, _ cluster.Move) bool { _, ended := moves[at]; return ended })
	require.NoError(f.t, r.Restore(f.t.Context(), moves))
}

// byKafka sets a throttle as kafka-reassign-partitions does.
func (f *fake) byKafka(moves cluster.Moves, rate int64) {
	maps.Copy(f.moves, moves)
	for _, w := range Configs(moves, rate) {
		f.configs[w.Key] = w.Value
	}
}

func rateOf(id int32) Key { return Key{Broker: id, Name: cluster.LeaderThrottleRate} }

var (
	reassignA = cluster.Moves{{Topic: "a"}: {Replicas: []int32{1, 2}, Adding: []int32{2}}}
	reassignB = cluster.Moves{{Topic: "b"}: {Replicas: []int32{2, 3}, Adding: []int32{3}}}
)

func TestTheOperatorsThrottleIsRestored(t *testing.T) {
	for name, scenario := range map[string]func(t *testing.T, f *fake){
		"by a later command": func(t *testing.T, f *fake) {
			f.start(f.command(), reassignA, 1000)
			assert.Equal(t, "1000", f.configs[rateOf(1)])
			assert.Equal(t, "0:1,9:1", f.configs[leaders("a")])
			f.start(f.command(), nil, 2000)
			assert.Equal(t, "2000", f.configs[rateOf(1)])
			f.end(f.command(), reassignA)
		},
		"after overlapping reassignments": func(t *testing.T, f *fake) {
			f.start(f.command(), reassignA, 1000)
			f.start(f.command(), reassignB, 2000)
			f.end(f.command(), reassignA)
			assert.Equal(t, []string{"777", "2000"}, []string{f.configs[rateOf(1)], f.configs[rateOf(2)]})
			f.end(f.command(), reassignB)
		},
		"after Kafka's tool changed the rate": func(_ *testing.T, f *fake) {
			f.start(f.command(), reassignA, 1000)
			f.byKafka(reassignA, 5000)
			f.end(f.command(), reassignA)
		},
		"when the broker returns": func(t *testing.T, f *fake) {
			f.start(f.command(), reassignA, 1000)
			f.alive = []int32{2, 3}
			f.end(f.command(), reassignA)
			assert.Contains(t, f.notes[0], "the throttle rates of broker 1 are restored when the broker responds")
			f.alive = []int32{1, 2, 3}
			f.end(f.command(), nil)
		},
		"from memory without a state directory": func(t *testing.T, f *fake) {
			f.path = filepath.Join(os.DevNull, "id.json")
			r := f.command()
			f.start(r, reassignA, 1000)
			assert.Contains(t, f.notes[0], "cannot be saved")
			f.end(r, reassignA)
		},
		"or left alone if it is hidden": func(t *testing.T, f *fake) {
			f.hides = true
			assert.Equal(t, []int32{1}, f.start(f.command(), reassignA, 1000).Hidden)
			f.start(f.command(), nil, 2000)
			assert.Equal(t, []string{"777", "2000"}, []string{f.configs[rateOf(1)], f.configs[rateOf(2)]})
			f.end(f.command(), reassignA)
		},
		"also if it lists the new replica": func(_ *testing.T, f *fake) {
			f.configs[followers("a")] = "0:1,0:2"
			f.start(f.command(), reassignA, 1000)
			f.byKafka(reassignA, 5000)
			f.end(f.command(), reassignA)
			f.end(f.command(), reassignA)
			assert.Equal(f.t, "0:1,0:2", f.configs[followers("a")])
			f.configs[followers("a")] = "9:1"
		},
		"or left alone beside one of Kafka's tool": func(_ *testing.T, f *fake) {
			f.byKafka(reassignB, 1000)
			f.end(f.command(), reassignB)
		},
		"or left alone when Kafka's throttle is changed": func(_ *testing.T, f *fake) {
			f.byKafka(reassignB, 1000)
			f.start(f.command(), nil, 2000)
			f.end(f.command(), reassignB)
		},
		"or left alone if the reassignment had none": func(_ *testing.T, f *fake) {
			maps.Copy(f.moves, reassignA)
			f.end(f.command(), reassignA)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFake(t)
				before := maps.Clone(f.configs)
				scenario(t, f)
				assert.Equal(t, before, f.configs)
				assert.NoFileExists(t, f.path)
			})
		})
	}
}

func newFake(t *testing.T) *fake {
	return &fake{
		t: t, defaults: map[string]bool{}, moves: cluster.Moves{}, alive: []int32{1, 2, 3}, path: filepath.Join(t.TempDir(), "throttles", "id.json"),
		configs: map[Key]string{rateOf(1): "777", leaders("a"): "9:1", followers("a"): "9:1"},
	}
}

func TestAnOldRecordDoesNotUndoALaterThrottle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		f.start(f.command(), reassignA, 1000)
		clear(f.moves)
		later := map[Key]string{rateOf(1): "555", leaders("a"): "*"}
		f.configs = maps.Clone(later) // after kafka-reassign-partitions --verify
		f.start(f.command(), reassignA, 2000)
		f.end(f.command(), reassignA)
		assert.Equal(t, later, f.configs)
		assert.True(t, slices.ContainsFunc(f.notes, func(text string) bool { return strings.Contains(text, `changed to "555"`) }), f.notes)
	})
}

func TestAnotherToolsRateStaysWhereOtherReplicasAreThrottled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		f.configs[leaders("a")] = "9:2"
		f.byKafka(reassignB, 1000)
		f.end(f.command(), reassignB)
		assert.Equal(t, []string{"1000", "", ""}, []string{f.configs[rateOf(2)], f.configs[rateOf(3)], f.configs[leaders("b")]})
	})
}

func TestADamagedRecordIsNamed(t *testing.T) {
	f := newFake(t)
	require.NoError(t, os.MkdirAll(filepath.Dir(f.path), 0o700))
	require.NoError(t, os.WriteFile(f.path, []byte(`{"vers`), 0o600))
	assert.ErrorContains(t, f.command().Restore(t.Context(), nil), f.path)
	require.NoError(t, f.command().RemoveAll(t.Context(), nil, nil))
	assert.NoError(t, f.command().Restore(t.Context(), nil))
}

func TestTheStateMachineHasNoIO(t *testing.T) {
	purecore.Check(t, ".", "claims.go", "adopt.go", "wide.go")
}
