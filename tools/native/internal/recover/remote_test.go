package recover

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
	"barnabas/tools/workflow/recovery"
)

// recordingTiering keeps the requests of the commands, which leave all changes to it.
type recordingTiering struct {
	recovery.Tiering
	rebuilds []recovery.MetadataRequest
	attaches []recovery.AttachRequest
	unusable []string
	err      error
}

func (r *recordingTiering) RebuildMetadata(_ context.Context, request recovery.MetadataRequest) ([]recovery.RebuiltPartition, error) {
	r.rebuilds = append(r.rebuilds, request)
	return []recovery.RebuiltPartition{{Topic: "orders", Known: 1, Added: 2, Expired: 3, Unusable: r.unusable}, {Topic: "orders", Partition: 1}}, r.err
}

func (r *recordingTiering) Attach(_ context.Context, request recovery.AttachRequest) (recovery.Attached, error) {
	request.Config, request.Progress = nil, nil
	r.attaches = append(r.attaches, request)
	return recovery.Attached{Dir: "orders-3", Start: 5, End: 10, Segments: 2, Changed: true}, r.err
}

func TestRemoteMetadataIsRebuiltOnlyAsRequested(t *testing.T) {
	t.Parallel()
	tiering := new(recordingTiering)
	c := programWith(tiering).Start(t, commandtest.Config{})
	c.CreateTopic("local", 1)
	line := "recover remote-metadata --config " + configFile(t, c.Shell, t.TempDir())
	c.Must(command.WrongUsage, line)
	assert.NotZero(t, c.Run(line+" --match local --yes").Code, "the topic is not tiered")
	require.Empty(t, tiering.rebuilds)

	assert.Contains(t, c.Must(0, line+" --dry-run").Text(), "orders-0 1 2 3 0 orders-1 0 0 0 0 Would record 2 remote segments.")
	assert.Contains(t, c.Must(0, line+" --topic orders --yes").Stdout, "Recorded 2 remote segments.")
	require.Len(t, tiering.rebuilds, 2)
	assert.True(t, tiering.rebuilds[0].DryRun)
	assert.False(t, tiering.rebuilds[1].DryRun)
	assert.Equal(t, []string{"orders"}, tiering.rebuilds[1].Topics)
	assert.Empty(t, tiering.rebuilds[0].Topics)
	c.Must(0, line+" --topic orders --topic payments --yes")
	assert.Equal(t, []string{"orders", "payments"}, tiering.rebuilds[2].Topics)
	client, err := tiering.rebuilds[2].Connect()
	require.NoError(t, err)
	defer client.Close()
	assert.NoError(t, client.Ping(c.Context()))
	c.Must(command.WrongUsage, "recover remote-metadata --yes")

	tiering.unusable = []string{"a manifest is corrupt"}
	assert.Contains(t, c.Must(command.Incomplete, line+" --yes").Stdout, "a manifest is corrupt")
	tiering.err = errors.New("the store has failed")
	c.Must(command.Failed, line+" --yes")
}

func TestAPartitionIsAttachedOnlyAsRequested(t *testing.T) {
	t.Parallel()
	tiering := new(recordingTiering)
	shell := programWith(tiering).Offline(t)
	line := "recover attach --config " + configFile(t, shell, t.TempDir())
	for _, flags := range []string{" --topic orders:3", " --topic orders --yes", " --partition 3 --yes", " --topic orders:3 --leader-epoch=-1 --yes",
		" --topic orders --partition=-1 --yes", " --topic orders --partition 2147483648 --yes", " --topic orders:3 --leader-epoch 2147483648 --yes", " --topic a/b:3 --yes"} {
		shell.Must(command.WrongUsage, line+flags)
	}
	assert.Contains(t, shell.Must(0, line+" --topic orders:3 --dry-run").Stdout, "Would attach 2 remote segments with the offsets 5 to 9")
	assert.Contains(t, shell.Must(0, line+" --topic orders:3 --leader-epoch 0 --end-offset 10 --set-aside --yes").Stdout, "Attached 2")
	shell.Must(0, line+" --topic payments --partition 0 --leader-epoch 4 --yes")
	assert.Equal(t, []recovery.AttachRequest{
		{Topic: "orders", Partition: 3, DryRun: true},
		{Topic: "orders", Partition: 3, LeaderEpoch: new(int32(0)), EndOffset: 10, SetAside: true},
		{Topic: "payments", LeaderEpoch: new(int32(4))},
	}, tiering.attaches)

	tiering.err = errors.New("the store has failed")
	shell.Must(command.Failed, line+" --topic orders:3 --yes")
}
