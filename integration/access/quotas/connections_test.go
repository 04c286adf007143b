package quotas

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
)

// probeConn is a connection to the broker from a chosen local source address.
type probeConn struct {
	net.Conn
	openedAt time.Time
}

func dialFrom(t *testing.T, to, from string) probeConn {
	t.Helper()
	d := net.Dialer{Timeout: maxDuration, LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	came := time.Now()
	conn, err := d.Dial("tcp", to)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	require.NoError(t, conn.SetDeadline(came.Add(maxDuration)))
	return probeConn{conn, came}
}

// responds sends ApiVersions, and returns false if the connection is closed instead.
func (v probeConn) responds() bool {
	req := kmsg.NewPtrApiVersionsRequest()
	if _, err := v.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)); err != nil {
		return false
	}
	_, err := v.Read(make([]byte, 1<<16))
	return err == nil
}

// checkConnectionLimits checks that the broker refuses an IP address that exceeds its connection
// rate or count, and closes client connections to make room for brokers. clients and brokers are
// the addresses of the two listeners. The admin client uses the inter-broker listener, which is
// never full.
func checkConnectionLimits(ctx context.Context, t *testing.T, clients, brokers string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers))
	require.NoError(t, err)
	defer client.Close()
	admin := kadm.NewClient(client)
	rate := func(remove bool) {
		altered, err := admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "ip", Name: new("127.0.0.2")}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "connection_creation_rate", Remove: remove}},
		}})
		require.NoError(t, err)
		require.NoError(t, altered[0].Err)
	}
	try := func(change kadm.AlterConfig) kadm.AlterConfigsResponse {
		altered, err := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{change}, 1)
		require.NoError(t, err)
		return altered[0]
	}
	alter := func(change kadm.AlterConfig) { require.NoError(t, try(change).Err) }

	for name, why := range map[string]string{
		"max.connections": "Invalid value org.apache.kafka.common.config.ConfigException: Invalid max.connections 0 for configuration Invalid dynamic configuration",
		"listener.name.plaintext.max.connection.creation.rate": "Invalid value org.apache.kafka.common.config.ConfigException: Invalid max.connection.creation.rate 0 for configuration Invalid dynamic configuration",
	} {
		refused := try(kadm.AlterConfig{Name: name, Value: new("0")})
		require.ErrorIs(t, refused.Err, kerr.InvalidRequest)
		assert.Equal(t, why, refused.ErrMessage)
	}

	rate(false)
	cluster.Eventually(t, maxDuration, func() bool {
		v := dialFrom(t, clients, "127.0.0.2")
		if v.responds() {
			return false
		}
		assert.GreaterOrEqual(t, time.Since(v.openedAt), 900*time.Millisecond, "it is held for a window before it is closed")
		return true
	}, "an address without connections")
	assert.True(t, dialFrom(t, clients, "127.0.0.3").responds(), "another address")
	rate(true)
	cluster.Eventually(t, maxDuration, func() bool { return dialFrom(t, clients, "127.0.0.2").responds() }, "the limit was lifted")

	alter(kadm.AlterConfig{Name: "max.connections.per.ip.overrides", Value: new("127.0.0.4:1")})
	require.True(t, dialFrom(t, clients, "127.0.0.4").responds())
	cluster.Eventually(t, maxDuration, func() bool {
		v := dialFrom(t, clients, "127.0.0.4")
		defer v.Close()
		return !v.responds()
	}, "an address with one connection")

	idle := dialFrom(t, clients, "127.0.0.3")
	require.True(t, idle.responds())
	alter(kadm.AlterConfig{Name: "max.connections", Value: new("1")})
	_, err = idle.Read(make([]byte, 1))
	var late net.Error
	if assert.Error(t, err) && assert.NotErrorAs(t, err, &late, "it is still open") {
		assert.True(t, dialFrom(t, brokers, "127.0.0.3").responds(), "the listener between brokers")
	}
	alter(kadm.AlterConfig{Op: kadm.DeleteConfig, Name: "max.connections"})
	cluster.Eventually(t, maxDuration, func() bool { return dialFrom(t, clients, "127.0.0.3").responds() }, "the limit was lifted")
}
