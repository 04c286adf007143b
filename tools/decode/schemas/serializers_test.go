package schemas

import (
	"bytes"
	"cmp"
	"encoding/json"
	"os"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

// BARNABAS_SCHEMAS is the number of random schemas, and BARNABAS_SCHEMAS_SEED the first one's seed.
func TestRecordsEqualWhatConfluentsDeserializersGive(t *testing.T) {
	const recordsPerSchema = 10
	python := lane.Program(t, "python3")
	lane.Need(t, exec.Command(python, "-c", "import confluent_kafka, fastavro, jsonschema, google.type").Run() == nil,
		"Python's confluent-kafka[avro,protobuf,json]")
	count, err := strconv.Atoi(cmp.Or(os.Getenv("BARNABAS_SCHEMAS"), "150"))
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), python, "-B", "testdata/serializers.py", cmp.Or(os.Getenv("BARNABAS_SCHEMAS_SEED"), "0"), strconv.Itoa(count))
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdin, err := cmd.StdinPipe()
	require.NoError(t, err)
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	in, out := json.NewDecoder(stdout), json.NewEncoder(stdin)

	var cfg Config
	_ = in.Decode(&cfg) // Wait reports why the script has ended
	r := New(cfg)
	r.timeout = time.Minute
	defer r.Close()
	records, marked := 0, 0
	for ; ; records++ {
		var record struct {
			Subject string
			Data    []byte
		}
		if in.Decode(&record) != nil {
			break
		}
		ref, payload, ok := Split(record.Data, record.Subject)
		require.True(t, ok)
		var d Decoded
		s, err := r.Schema(t.Context(), ref)
		if err == nil {
			d, err = s.Decode(payload)
		}
		shown := map[string]string{"JSON": string(d.JSON), "Warning": d.Warning, "Error": ""}
		if err != nil {
			shown["Error"] = err.Error()
		} else if d.Warning != "" {
			marked++
		}
		require.NoError(t, out.Encode(shown))
	}
	err = cmd.Wait()
	require.NoError(t, err, stderr.String())
	require.Equal(t, count*recordsPerSchema, records)
	t.Logf("%d records of %d schemas: %d equal, %d marked for ambiguous message indexes", records, count, records-marked, marked)
}
