package admin_test

import (
	"encoding/binary"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/zkstate"
	. "barnabas/zkstate/admin"
	"barnabas/zkstate/zktest"
)

// droppingProxy returns the address of a ZooKeeper proxy. Once armed, it forwards the next multi
// and closes the connection instead of returning the response.
func droppingProxy(t *testing.T, armed *atomic.Bool) string {
	const opMulti = 14
	srv := zktest.Embedded(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var running sync.WaitGroup
	var lost atomic.Bool
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", srv.Addr())
			if err != nil {
				client.Close()
				continue
			}
			var multi atomic.Uint32 // the xid of the multi request
			running.Go(func() {
				passFrames(server, client, func(xid, op uint32) bool {
					if op == opMulti && armed.Load() {
						multi.Store(xid)
					}
					return true
				})
			})
			running.Go(func() {
				passFrames(client, server, func(xid, _ uint32) bool { return xid == 0 || xid != multi.Load() || lost.Swap(true) })
			})
		}
	})
	t.Cleanup(func() {
		listener.Close()
		running.Wait()
		require.True(t, lost.Load(), "no response was lost")
	})
	return listener.Addr().String()
}

// passFrames copies length-prefixed ZooKeeper frames from one connection to the other. It calls
// passes with the first two integers of each frame, and closes both connections when passes returns
// false.
func passFrames(to, from net.Conn, passes func(first, second uint32) bool) {
	defer to.Close()
	defer from.Close()
	for {
		var head [3]uint32 // the frame's length, then its first two integers
		if binary.Read(from, binary.BigEndian, &head) != nil || !passes(head[1], head[2]) || binary.Write(to, binary.BigEndian, head) != nil {
			return
		}
		if _, err := io.CopyN(to, from, int64(head[0])-8); err != nil {
			return
		}
	}
}

func TestACLDeletionIsNotifiedAfterALostResponse(t *testing.T) {
	var armed atomic.Bool
	_, zk := newAdmin(t, droppingProxy(t, &armed), nil)
	lists := loadedACLs(t, zk)
	require.NoError(t, lists.Create(timeoutContext(t), []acl.Binding{readACL("alice", kmsg.ACLResourcePatternTypeLiteral, "orders")})[0])
	armed.Store(true)
	require.NoError(t, lists.Delete(timeoutContext(t), []acl.Filter{everyACL})[0][0].Err)
	require.Equal(t, "TOPIC:orders", znodeData(t, zk, "/kafka-acl-changes/acl_changes_0000000001"))
}

func TestCredentialDeletionIsNotifiedAfterALostResponse(t *testing.T) {
	var armed atomic.Bool
	a, zk := newAdmin(t, droppingProxy(t, &armed), nil)
	require.NoError(t, zk.CreateRecursive(timeoutContext(t), "/config/users/alice", zkstate.EntityConfig{ScramSHA256.String(): "any"}.Encode()))
	armed.Store(true)
	results := a.AlterUserScramCredentials(timeoutContext(t), nil, []ScramDeletion{{User: "alice", Mechanism: ScramSHA256}})
	assertNoZnode(t, zk, "/config/users/alice")
	require.Contains(t, znodeData(t, zk, "/config/changes/config_change_0000000000"), "users/alice")
	require.NoError(t, results[0].Err)
}

func TestAChangeFailsIfItsNotificationFails(t *testing.T) {
	a, zk := newAdmin(t, zktest.Embedded(t).Addr(), nil)
	lists, ctx := loadedACLs(t, zk), timeoutContext(t)
	orders := []acl.Binding{readACL("alice", kmsg.ACLResourcePatternTypeLiteral, "orders")}
	credential := zkstate.EntityConfig{ScramSHA256.String(): "any"}
	require.NoError(t, lists.Create(ctx, orders)[0])
	require.NoError(t, zk.SetEntityConfig(ctx, zkstate.UserEntity, "alice", credential))
	for _, dir := range []string{zkstate.ACLChangesPath, zkstate.ConfigChangesPath} {
		_, err := zk.One(ctx, zkstate.Op{Kind: zkstate.OpSetACL, Path: dir, Version: zkstate.AnyVersion, ACL: []zkstate.ACL{{Perms: zkstate.PermRead, Scheme: "world", ID: "anyone"}}})
		require.NoError(t, err)
	}

	assert.Error(t, lists.Delete(ctx, []acl.Filter{everyACL})[0][0].Err)
	for _, topic := range []string{"orders", "new"} {
		assert.Error(t, lists.Create(ctx, []acl.Binding{readACL("bob", kmsg.ACLResourcePatternTypeLiteral, topic)})[0])
	}
	assert.Equal(t, orders, loadedACLs(t, zk).Find(everyACL))

	assert.Error(t, a.AlterUserScramCredentials(ctx, nil, []ScramDeletion{{User: "alice", Mechanism: ScramSHA256}})[0].Err)
	for _, user := range []string{"alice", "new"} {
		assert.Error(t, zk.SetEntityConfig(ctx, zkstate.UserEntity, user, nil))
	}
	assert.Equal(t, string(credential.Encode()), znodeData(t, zk, "/config/users/alice"))
	assertNoZnode(t, zk, "/config/users/new")
}
