package wire

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/apis"
)

// kafkaAPIs reads what Kafka 3.9.1 advertises in ZooKeeper mode.
func kafkaAPIs(t *testing.T) map[int16]apis.API {
	t.Helper()
	file, err := os.Open("testdata/api-versions.tsv")
	require.NoError(t, err)
	defer file.Close()
	rows := make(map[int16]apis.API)
	lines := bufio.NewScanner(file)
	for lines.Scan() {
		columns := strings.Split(lines.Text(), "\t")
		var row apis.API
		if len(columns) < 3 {
			continue
		}
		if _, err := fmt.Sscanf(columns[0]+" "+columns[2], "%d %d-%d", &row.Key, &row.Min, &row.Max); err != nil {
			continue // skip a heading line of the file
		}
		row.Name = columns[1]
		rows[row.Key] = row
	}
	require.NoError(t, lines.Err())
	require.Len(t, rows, 62)
	return rows
}

func TestTheTableServesTheRangesOfKafka(t *testing.T) {
	kafka := kafkaAPIs(t)
	forKafka4Tools := map[string]int16{"ListOffsets": 2, "AlterPartitionReassignments": 1, "DescribeCluster": 1, "ListTransactions": 1}
	previous := int16(-1)
	for _, api := range apis.Served(apis.Default) {
		require.Greater(t, api.Key, previous, "in the order of keys")
		previous = api.Key
		want, ok := kafka[api.Key]
		require.True(t, ok, api.Name)
		require.Equal(t, want.Name, api.Name)
		require.Equal(t, want.Max+forKafka4Tools[api.Name], api.Max, api.Name)
		require.Equal(t, want.Min, api.Min, api.Name)
		require.Contains(t, parsedLayouts, api.Key, api.Name)
		require.LessOrEqual(t, api.Max, kmsg.RequestForKey(api.Key).MaxVersion(), api.Name)
	}
}

func TestFlexibleVersionsAreThoseOfKmsg(t *testing.T) {
	for _, api := range allAPIs {
		req := kmsg.RequestForKey(api.Key)
		for version := api.Min; version <= api.Max; version++ {
			req.SetVersion(version)
			require.Equal(t, req.IsFlexible(), version >= api.FirstFlexible(), "%s version %d", api.Name, version)
		}
	}
}

// BR-001: a newer client reads this response and retries with a lower version.
func TestAnUnknownVersionOfApiVersionsGetsAVersionZeroResponse(t *testing.T) {
	h, _, err := ParseHeader(appendHeader(nil, 18, 99, 7, new("x"), true))
	var unsupported *UnsupportedError
	require.ErrorAs(t, err, &unsupported)
	require.EqualValues(t, 7, h.CorrelationID)
	h.Version = 0
	require.Equal(t, []byte{
		0, 0, 0, 16, // size
		0, 0, 0, 7, // correlation id, and no tagged fields
		0, 35, // UNSUPPORTED_VERSION
		0, 0, 0, 1, // the list of APIs has one entry
		0, 18, 0, 0, 0, 4,
	}, AppendResponse(nil, h, UnsupportedAPIVersions()))
}

func TestCodeOfErrors(t *testing.T) {
	code, message := Code(nil)
	require.Zero(t, code)
	require.Nil(t, message)

	code, message = Code(kerr.NotLeaderForPartition)
	require.Equal(t, kerr.NotLeaderForPartition.Code, code)
	require.Nil(t, message)

	code, message = Code(fmt.Errorf("topic x: %w", kerr.InvalidTopicException))
	require.Equal(t, kerr.InvalidTopicException.Code, code)
	require.Contains(t, *message, "topic x")

	code, message = Code(errors.New("disk on fire"))
	require.Equal(t, kerr.UnknownServerError.Code, code)
	require.Nil(t, message)
}
