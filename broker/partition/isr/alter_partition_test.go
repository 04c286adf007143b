package isr

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"barnabas/broker/brokertest"
	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// outcome is the result of a change.
type outcome struct {
	changed partition.ISRChanged
	err     error
}

func submit(c partition.ISRChanger, req partition.ISRChange) chan outcome {
	done := make(chan outcome, 1)
	c.ChangeISR(req, func(changed partition.ISRChanged, err error) { done <- outcome{changed, err} })
	return done
}

func change(topic string, id byte) partition.ISRChange {
	return partition.ISRChange{TP: topicref.TopicPartition{Topic: topic}, TopicID: topicref.TopicID{id}, LeaderID: 1, LeaderEpoch: 4, PartitionEpoch: 7,
		ISR: []partition.ISRMember{{ID: 1, BrokerEpoch: 11}, {ID: 2, BrokerEpoch: -1}}}
}

// acceptAllResponse responds to every partition with the requested ISR and the next partition
// epoch.
func acceptAllResponse(version int16, req *kmsg.AlterPartitionRequest) *kmsg.AlterPartitionResponse {
	req.Version = version
	resp := kmsg.NewPtrAlterPartitionResponse()
	resp.Version = version
	for _, t := range req.Topics {
		a := kmsg.NewAlterPartitionResponseTopic()
		a.Topic, a.TopidID = t.Topic, t.TopicID
		for _, p := range t.Partitions {
			r := kmsg.NewAlterPartitionResponseTopicPartition()
			r.Partition, r.LeaderID, r.LeaderEpoch, r.ISR, r.PartitionEpoch = p.Partition, 1, p.LeaderEpoch, p.NewISR, p.PartitionEpoch+1
			a.Partitions = append(a.Partitions, r)
		}
		resp.Topics = append(resp.Topics, a)
	}
	return resp
}

func TestChangesAreSentByTopicIDOrByName(t *testing.T) {
	for version, want := range map[int16]int16{3: 3, 1: 1} {
		var requested *kmsg.AlterPartitionRequest
		c := NewAlterPartition(func(_ context.Context, req kmsg.Request, maxVersion int16) (kmsg.Response, error) {
			assert.Equal(t, want, maxVersion)
			requested = req.(*kmsg.AlterPartitionRequest)
			return acceptAllResponse(version, requested), nil
		}, 1, func() int64 { return 99 }, version == 3, brokertest.Log())
		got := <-submit(c, change("t", 1))
		require.NoError(t, got.err)
		assert.Equal(t, partition.ISRChanged{LeaderID: 1, LeaderEpoch: 4, ISR: []int32{1, 2}, PartitionEpoch: 8}, got.changed)
		assert.EqualValues(t, 99, requested.BrokerEpoch)
		assert.EqualValues(t, []int64{11, -1}, []int64{requested.Topics[0].Partitions[0].NewEpochISR[0].BrokerEpoch, requested.Topics[0].Partitions[0].NewEpochISR[1].BrokerEpoch})
		c.Close()
	}
}

// H16: a lost response or NOT_CONTROLLER only causes a retry.
func TestRequestIsRetriedAfterALostResponse(t *testing.T) {
	tries := 0
	c := NewAlterPartition(func(_ context.Context, req kmsg.Request, _ int16) (kmsg.Response, error) {
		tries++
		switch tries {
		case 1:
			return nil, errors.New("connection lost")
		case 2:
			resp := kmsg.NewPtrAlterPartitionResponse()
			resp.ErrorCode = kerr.NotController.Code
			return resp, nil
		}
		return acceptAllResponse(3, req.(*kmsg.AlterPartitionRequest)), nil
	}, 1, func() int64 { return 1 }, true, brokertest.Log())
	defer c.Close()
	got := <-submit(c, change("t", 1))
	require.NoError(t, got.err)
	assert.Equal(t, 3, tries)
}

// A change with an unknown outcome must not be reported as refused. After a definite refusal, the
// leader commits records without waiting for the follower that it proposed, although the controller
// may still add that follower to the ISR.
func TestH12_ASupersededISRChangeWithUnknownOutcomeIsNotReportedAsRefused(t *testing.T) {
	begun, lost := make(chan struct{}, 1), make(chan struct{})
	c := NewAlterPartition(func(context.Context, kmsg.Request, int16) (kmsg.Response, error) {
		select {
		case begun <- struct{}{}:
		default:
		}
		<-lost
		return nil, errors.New("connection lost")
	}, 1, func() int64 { return 1 }, true, brokertest.Log())
	defer c.Close()
	sent := submit(c, change("t", 1))
	<-begun
	pending := submit(c, change("t", 1))
	late := change("t", 1)
	late.LeaderEpoch--
	submit(c, late)
	close(lost)
	assert.ErrorIs(t, (<-sent).err, partition.ErrSuperseded)
	assert.ErrorIs(t, (<-pending).err, partition.ErrSuperseded)
}

func TestPartitionErrorFailsOnlyThatChange(t *testing.T) {
	c := NewAlterPartition(func(_ context.Context, req kmsg.Request, _ int16) (kmsg.Response, error) {
		resp := acceptAllResponse(3, req.(*kmsg.AlterPartitionRequest))
		for i := range resp.Topics {
			if resp.Topics[i].TopidID[0] == 1 {
				resp.Topics[i].Partitions[0].ErrorCode = kerr.InvalidUpdateVersion.Code
			}
		}
		return resp, nil
	}, 1, func() int64 { return 1 }, true, brokertest.Log())
	defer c.Close()
	refused, agreed := submit(c, change("a", 1)), submit(c, change("b", 2))
	assert.ErrorIs(t, (<-refused).err, kerr.InvalidUpdateVersion)
	assert.NoError(t, (<-agreed).err)
}

func TestCloseCompletesEveryChange(t *testing.T) {
	begun := make(chan struct{}, 100)
	c := NewAlterPartition(func(ctx context.Context, _ kmsg.Request, _ int16) (kmsg.Response, error) {
		begun <- struct{}{}
		<-ctx.Done()
		return nil, ctx.Err()
	}, 1, func() int64 { return 1 }, true, brokertest.Log())
	first := submit(c, change("a", 1))
	<-begun
	second := submit(c, change("b", 2))
	c.Close()
	assert.Error(t, (<-first).err)
	assert.Error(t, (<-second).err)
}

func TestChangesOfTwoTopicsOfOneNameKeepTheirIDs(t *testing.T) {
	var requested *kmsg.AlterPartitionRequest
	c := &AlterPartition{useTopicIDs: true, brokerEpoch: func() int64 { return 99 }, request: func(_ context.Context, req kmsg.Request, maxVersion int16) (kmsg.Response, error) {
		requested = req.(*kmsg.AlterPartitionRequest)
		return acceptAllResponse(maxVersion, requested), nil
	}}
	deleted, present := change("a", 1), change("a", 2)
	present.TP.Partition = 1
	granted := func(_ partition.ISRChanged, err error) { assert.NoError(t, err) }
	require.NoError(t, c.send([]pendingChange{{ISRChange: deleted, done: granted}, {ISRChange: present, done: granted}}))
	require.Len(t, requested.Topics, 2)
	assert.EqualValues(t, present.TopicID, requested.Topics[1].TopicID)
}

func TestARejectionTellsOfAnEarlierAttemptWithoutAResponse(t *testing.T) {
	tries := 0
	c := NewAlterPartition(func(_ context.Context, req kmsg.Request, _ int16) (kmsg.Response, error) {
		if tries++; tries == 1 {
			return nil, errors.New("connection lost")
		}
		resp := acceptAllResponse(3, req.(*kmsg.AlterPartitionRequest))
		resp.Topics[0].Partitions[0].ErrorCode = kerr.IneligibleReplica.Code
		return resp, nil
	}, 1, func() int64 { return 1 }, true, brokertest.Log())
	defer c.Close()
	for _, resent := range []bool{true, false} {
		err := (<-submit(c, change("t", 1))).err
		assert.ErrorIs(t, err, kerr.IneligibleReplica)
		assert.Equal(t, resent, errors.Is(err, kerr.RequestTimedOut))
	}
}
