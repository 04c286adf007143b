package parsers

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

var record = flag.Bool("record", false, "write Java's results into the packages' testdata")

func TestMain(m *testing.M) { lane.LongSuite(m) }

// inputGenerator generates random parser inputs.
type inputGenerator struct{ *rand.Rand }

// pick returns a random one of the alternatives, which are separated by "|".
func (s inputGenerator) pick(alternatives string) string {
	list := strings.Split(alternatives, "|")
	return list[s.IntN(len(list))]
}

// pickMostlyUsual picks from usual five times in six, and otherwise from odd.
func (s inputGenerator) pickMostlyUsual(usual, odd string) string {
	if s.IntN(6) == 0 {
		return s.pick(odd)
	}
	return s.pick(usual)
}

func (s inputGenerator) list(item func() string) string {
	text := s.pickMostlyUsual("", " |,") + item()
	for range s.IntN(3) {
		text += s.pickMostlyUsual(",|, ", " , |,,|,\t| |;") + item()
	}
	return text + s.pickMostlyUsual("", ",|,,|, | ")
}

func (s inputGenerator) address() string {
	return s.pickMostlyUsual("kafka-1|a.example|10.0.0.1|[::1]|my_host", "|::1|[fe80::1%eth0]|[::1|u@h|hé|\"h") +
		s.pickMostlyUsual(":9092|:1|:2181", "|:|:0|:09092|:65536|:-1|:+1|:x|: 1|:99999999999")
}

func (s inputGenerator) properties() string {
	var text strings.Builder
	for range 1 + s.IntN(16) {
		text.WriteString(s.pickMostlyUsual("a|b|key|=|=|:| |\n|\n|\r\n|\\|#",
			"!|\r|\t|\f|\v|\\\n|\\\r\n|\\\\|\\n|\\t|\\ |\\=|é|\u00a0|\\u00e9|\\u0041|\\ud83d\\ude00|\\u12|u|${a}|\""))
	}
	return text.String()
}

func (s inputGenerator) bootstrap() string {
	return s.list(func() string {
		return s.pickMostlyUsual("||PLAINTEXT://|SASL_SSL://", "http://|://|//|my-name://") + s.address()
	})
}

func (s inputGenerator) listeners() string {
	names := []string{"A", "b", "PLAINTEXT"}
	list := s.list(func() string {
		name := names[0]
		names = names[1:]
		return s.pickMostlyUsual(name+"://", "a://|C://|"+name+":") + s.address()
	})
	protocols := "A:" + s.pickMostlyUsual("SSL", "ssl| SASL_SSL|TLS|") + s.pickMostlyUsual(",|, ", " ,|,,") + s.pickMostlyUsual("B:SASL_SSL", "b :SSL|B|x:y:SSL,B:SSL|A:PLAINTEXT,B:SSL")
	return list + "|" + s.pickMostlyUsual("", ",| ") + protocols + ",PLAINTEXT:PLAINTEXT" + s.pick("||,|,,|, |, ,")
}

func (s inputGenerator) zookeeper() string {
	return s.list(s.address) + s.pickMostlyUsual("|/kafka|/a/b", "/|/a/|//a|/a//b|/.|/a/..|/a.b|/a b|/k,h:1/k|/é|/a\x01b|/a\u0085")
}

var parsers = []struct {
	name, file string
	input      func(inputGenerator) string
}{
	{"properties", "../../../config/textfile/testdata/java-properties.jsonl", inputGenerator.properties},
	{"bootstrap", "../../../tools/kafka/connect/testdata/kafka-bootstrap.jsonl", inputGenerator.bootstrap},
	{"listeners", "../../../config/testdata/kafka-listeners.jsonl", inputGenerator.listeners},
	{"zookeeper", "../../../zkstate/testdata/zookeeper-connect.jsonl", inputGenerator.zookeeper},
}

func TestRecordedParserResultsMatchJava(t *testing.T) {
	java, jars := lane.Java(t), lane.KafkaJars(t, "3.9.1")
	cases := 600
	if text := os.Getenv("BARNABAS_PARSER_CASES"); text != "" {
		var err error
		cases, err = strconv.Atoi(text)
		require.NoError(t, err)
	}
	var inputs []string
	var requests, complaints bytes.Buffer
	for i, p := range parsers {
		s := inputGenerator{rand.New(rand.NewPCG(1, uint64(i)))}
		for range cases {
			input := p.input(s)
			inputs = append(inputs, input)
			require.NoError(t, json.NewEncoder(&requests).Encode([]string{p.name, input}))
		}
	}
	cmd := exec.CommandContext(lane.Patience(t), java, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx512m", "-cp", jars+"/*", "testdata/Parse.java")
	cmd.Stdin, cmd.Stderr = &requests, &complaints
	out, err := cmd.Output()
	require.NoError(t, err, complaints.String())
	results := strings.Split(strings.TrimSuffix(string(out), "\n"), "\n")
	require.Len(t, results, len(inputs))

	for i, p := range parsers {
		var lines bytes.Buffer
		for n := i * cases; n < (i+1)*cases; n++ {
			input, err := json.Marshal(inputs[n])
			require.NoError(t, err)
			fmt.Fprintf(&lines, `{"input":%s,"java":%s}`+"\n", input, results[n])
		}
		if *record {
			require.NoError(t, os.WriteFile(p.file, lines.Bytes(), 0o644))
		}
		recorded, err := os.ReadFile(p.file)
		require.NoError(t, err)
		require.Equal(t, string(recorded), lines.String(), p.file)
	}
}
