package environment

import (
	"cmp"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"gopkg.in/yaml.v3"

	"barnabas/config"
)

// TestSameEffectAsTheOriginals compares every config and account with what the images' scripts
// wrote.
func TestSameEffectAsTheOriginals(t *testing.T) {
	text, err := os.ReadFile("testdata/originals.yaml")
	require.NoError(t, err)
	var cases []struct {
		Name, Refusal, JAAS        string
		Env, Files, Configs, Scram map[string]string
		Mounts                     []string
	}
	require.NoError(t, yaml.Unmarshal(text, &cases))
	for _, c := range cases {
		t.Run(c.Name, func(t *testing.T) {
			h := mount(hostOf(c.Env, c.Files), c.Mounts...)
			b, err := ReadBroker(h)
			if c.Refusal != "" {
				require.ErrorContains(t, err, c.Refusal)
				return
			}
			require.NoError(t, err)
			jaas := b.JAAS
			if path := config.LoginFile(b.JavaOptions); jaas == "" && path != "" {
				jaas = c.Files[path]
			}
			want, got := effect(t, h, withAutoReplication(c.Configs, c.Env, c.Files), c.JAAS), effect(t, h, b.Configs, jaas)
			assert.Equal(t, want, got)
			scram := map[string]string{}
			for _, u := range b.ScramUsers {
				scram[u.Name] = u.Password
			}
			assert.True(t, maps.Equal(c.Scram, scram), "SCRAM users: want %v, got %v", c.Scram, scram)
		})
	}
}

// withAutoReplication applies the one deliberate difference: up to three replicas of the coordinators'
// topics, where the original has the 1 of Kafka's sample config.
func withAutoReplication(original, env, files map[string]string) map[string]string {
	given := strings.Join(slices.Concat(slices.Collect(maps.Keys(env)), slices.Collect(maps.Values(files))), " ")
	given = strings.ReplaceAll(strings.ToLower(given), "_", ".")
	set := maps.Clone(original)
	for _, key := range []string{"offsets.topic.replication.factor", "transaction.state.log.replication.factor", "transaction.state.log.min.isr"} {
		if set[key] == "1" && !strings.Contains(given, key) {
			delete(set, key)
			set["barnabas.internal.topics.auto.replication"] = "true"
		}
	}
	return set
}

// effect returns what a broker does with the configs: the known ones that differ from the default,
// with the content of each store, and the PLAIN accounts of each listener.
func effect(t *testing.T, h Host, set map[string]string, jaas string) map[string]string {
	set = maps.Clone(set)
	if set["sasl.mechanism.inter.broker.protocol"] == "" { // Bitnami 2.8 writes it empty
		delete(set, "sasl.mechanism.inter.broker.protocol")
	}
	if set["advertised.listeners"] == "PLAINTEXT://:9092" && set["listeners"] == set["advertised.listeners"] {
		delete(set, "advertised.listeners")
	}
	values, err := config.New(set)
	require.NoError(t, err)
	out, listeners := map[string]string{"log.dirs": strings.Join(values.LogDirs(), ",")}, listenersOf(set)
	usesSASL := slices.ContainsFunc(listeners, config.Listener.Authenticated)
	for _, key := range values.Names() {
		k, value := config.LookupBroker(key), strings.Join(strings.Fields(values.String(key)), " ")
		switch {
		case k == nil, k.Default != nil && *k.Default == value, key == "log.dir", key == "log.dirs", key == "listeners" && value == "PLAINTEXT://:9092":
		case strings.HasSuffix(key, "sasl.jaas.config"), strings.HasPrefix(key, "sasl.") && !usesSASL:
		case strings.HasSuffix(key, "store.location"):
			files := h.Files.(fstest.MapFS)
			out[key] = value
			if f := cmp.Or(files[value[1:]], files[strings.TrimPrefix(value, "/opt/")]); f != nil { // Bitnami copies them
				out[key] = "a file with " + string(f.Data)
			}
		default:
			out[key] = value
		}
	}
	file, err := config.ParseJAASFile(jaas)
	require.NoError(t, err)
	for _, l := range listeners {
		for _, mechanism := range config.SplitList(set["sasl.enabled.mechanisms"]) {
			modules := file["KafkaServer"]
			if text := set[config.OnListener(l.Name, strings.ToLower(mechanism)+".sasl.jaas.config")]; text != "" {
				m, err := config.ParseJAASConfig(text)
				require.NoError(t, err)
				modules = []config.LoginModule{m}
			}
			for _, m := range modules {
				for option, value := range m.Options {
					if l.Authenticated() && (m.Class == config.PlainLoginModule) == (mechanism == config.Plain) {
						out[l.Name+" "+mechanism+" "+option] = value
					}
				}
			}
		}
	}
	return out
}
