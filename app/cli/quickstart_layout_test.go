package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestFlagsChangeOnlyWhatTheyName(t *testing.T) {
	stored := func() layout {
		return layout{Version: 1, Brokers: []member{{ID: 1, Port: 100}, {ID: 2, Port: 101}, {ID: 4, Port: 200}},
			ZooKeeperPort: 50, ConsolePort: 60, ReplicationFactor: 2, Overrides: map[string]string{"a": "1", "b": "2"}}
	}
	for name, c := range map[string]struct {
		flags    layoutFlags
		withData []int
		change   func(*layout)
	}{
		"no flags":            {change: func(*layout) {}},
		"the same first port": {flags: layoutFlags{port: new(100)}, change: func(*layout) {}},
		"another first port": {flags: layoutFlags{port: new(300)},
			change: func(l *layout) { l.Brokers = []member{{ID: 1, Port: 300}, {ID: 2, Port: 301}, {ID: 4, Port: 302}} }},
		"free ports, also for a new broker": {flags: layoutFlags{port: new(0), brokers: new(4)},
			change: func(l *layout) {
				l.Brokers = []member{{ID: 1}, {ID: 2}, {ID: 4}, {ID: 5}}
				l.ReplicationFactor = 3
			}},
		"more brokers": {flags: layoutFlags{brokers: new(4)},
			change: func(l *layout) {
				l.Brokers = append(l.Brokers, member{ID: 5, Port: 201})
				l.ReplicationFactor = 3
			}},
		"fewer brokers keep those with data": {flags: layoutFlags{brokers: new(1)}, withData: []int{1, 2, 4}, change: func(*layout) {}},
		"fewer brokers forget those without data": {flags: layoutFlags{brokers: new(1)}, withData: []int{1},
			change: func(l *layout) {
				l.Brokers = l.Brokers[:1]
				l.ReplicationFactor = 1
			}},
		"the other ports": {flags: layoutFlags{zooKeeperPort: new(51), consolePort: new(0)},
			change: func(l *layout) {
				l.ZooKeeperPort = 51
				l.ConsolePort = 0
			}},
		"overrides are added": {flags: layoutFlags{overrides: map[string]string{"b": "3", "c": "4"}},
			change: func(l *layout) { l.Overrides = map[string]string{"a": "1", "b": "3", "c": "4"} }},
		"an override is forgotten": {flags: layoutFlags{forget: []string{"a"}},
			change: func(l *layout) { l.Overrides = map[string]string{"b": "2"} }},
	} {
		before, want := stored(), stored()
		c.change(&want)
		got, err := before.apply(c.flags, c.withData)
		require.NoError(t, err, name)
		assert.Equal(t, want, got, name)
		assert.Equal(t, stored(), before, name)
	}
	_, err := stored().apply(layoutFlags{forget: []string{"c"}}, nil)
	assert.EqualError(t, err, "--forget-override c: no such override is remembered")
}

func dataWith(t *testing.T, files map[string]string) string {
	data := t.TempDir()
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(data, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(data, name), []byte(text), 0o644))
	}
	return data
}

func TestTheLayoutOfADataDirectory(t *testing.T) {
	// As 1.2.0 writes them: a start with a console, one without, and one that has failed.
	const output = `level=info msg="Starting Barnabas 1.2.0 (commit unknown) as process 5; log directories: d/broker-1; ZooKeeper: 127.0.0.1:27181"
level=info msg="Serving the web console at http://127.0.0.1:27080/, open to this machine without authentication" part=console
level=info msg="Registered broker 1 at path /brokers/ids/1 with addresses PLAINTEXT://127.0.0.1:27092, broker epoch 35, in cluster N" broker=1
`
	const laterOutput = `level=info msg="Starting Barnabas 1.2.0 (commit unknown) as process 6; log directories: d/broker-1; ZooKeeper: 127.0.0.1:28181"
level=info msg="Registered broker 1 at path /brokers/ids/1 with addresses PLAINTEXT://127.0.0.1:28092, broker epoch 70, in cluster N" broker=1
level=info msg="Starting Barnabas 1.2.0 (commit unknown) as process 7; log directories: d/broker-1; ZooKeeper: 127.0.0.1:29181"
`
	const file = `{"version":1,"brokers":[{"id":1,"port":100}],"zookeeper_port":50,"console_port":60,"replication_factor":1,"overrides":{"a":"1"}}`
	for name, c := range map[string]struct {
		files map[string]string
		want  layout
	}{
		"a new one": {
			want: layout{Brokers: []member{{ID: 1, Port: 9092}}, ZooKeeperPort: 2181, ConsolePort: 8092, ReplicationFactor: 1},
		},
		"a release's, in which the directory of broker 2 was deleted": {
			files: map[string]string{"broker-1.log": output, "broker-2.log": "", "broker-3/meta.properties": "", "broker-1-console/x": "", "broker-4/x": ""},
			want: layout{Brokers: []member{{ID: 1, Port: 27092}, {ID: 2, Port: 27093}, {ID: 3, Port: 27094}},
				ZooKeeperPort: 27181, ConsolePort: 27080, ReplicationFactor: 3},
		},
		"a release's, after several runs": {
			files: map[string]string{"broker-1.log": output + laterOutput},
			want:  layout{Brokers: []member{{ID: 1, Port: 28092}}, ZooKeeperPort: 28181, ReplicationFactor: 1},
		},
		"the file, and a broker that a release has added since": {
			files: map[string]string{"quickstart.json": file, "broker-1.log": output, "broker-2/meta.properties": "", "broker-3.log": ""},
			want: layout{Brokers: []member{{ID: 1, Port: 100}, {ID: 2, Port: 101}},
				ZooKeeperPort: 50, ConsolePort: 60, ReplicationFactor: 1, Overrides: map[string]string{"a": "1"}},
		},
	} {
		got, err := readLayout(dataWith(t, c.files))
		require.NoError(t, err, name)
		c.want.Version = 1
		assert.Equal(t, c.want, got, name)
	}
}

func TestADamagedLayoutIsRefused(t *testing.T) {
	for text, want := range map[string]string{
		`{"version":1,`:                      "unexpected end",
		`{"version":2}`:                      "it has version 2",
		`{"version":1}`:                      "not broker 1",
		`{"version":1,"brokers":[{"id":1}]}`: "replication_factor",
		`{"version":1,"replication_factor":1,"brokers":[{"id":1},{"id":1}]}`: "do not ascend",
	} {
		_, err := readLayout(dataWith(t, map[string]string{"quickstart.json": text}))
		assert.ErrorContains(t, err, "quickstart.json")
		assert.ErrorContains(t, err, want)
	}
}

func TestTheReplicationFactorRisesAlsoIfMoreBrokersHaveData(t *testing.T) {
	grown := newLayout(100, 50, 60).withBrokers([]int{2, 3, 4})
	assert.Equal(t, 3, grown.resize(3, []int{1, 2, 3, 4}).ReplicationFactor)
}

func TestAQuickstartOfOneBrokerDoesNotSyncItsWrites(t *testing.T) {
	const policy = "barnabas.flush.policy"
	q := quickstartOfTwo(9092, 2181)
	assert.NotContains(t, q.brokerConfig(1), policy)
	q.brokers = 1
	assert.Equal(t, "kafka", q.brokerConfig(1)[policy])
	q.layout.Overrides = map[string]string{policy: "thin-isr"}
	assert.Equal(t, "thin-isr", q.brokerConfig(1)[policy])
}
