package zkstate

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/zkstate/embedded/proto"
)

func setWatchesRequest(xid int32, zxid int64) []byte {
	frame := proto.AppendInt32(proto.AppendInt32(proto.Frame(), xid), int32(proto.OpSetWatches))
	return proto.Seal(proto.AppendRequest(frame, &proto.SetWatchesRequest{RelativeZxid: zxid, Data: []string{"/a"}}))
}

func reply(xid int32, code proto.Code, body int) []byte {
	p := packet(xid, 12+body)
	binary.BigEndian.PutUint32(p[replyCodeAt:], uint32(code))
	return p
}

func reconnectedAt(t *testing.T, zxid int64) *setWatches {
	s := &setWatches{}
	connect := proto.Seal(proto.AppendConnect(proto.Frame(), proto.ConnectRequest{LastZxidSeen: zxid, Password: make([]byte, 16)}))
	require.Equal(t, connect, s.request(connect))
	require.NoError(t, s.responses(packet(0, 32)))
	return s
}

func TestEverySetWatchesRequestNamesTheZxidOfTheReconnect(t *testing.T) {
	s := reconnectedAt(t, 40)
	require.Equal(t, setWatchesRequest(1, 40), s.request(setWatchesRequest(1, 40)))
	require.Equal(t, setWatchesRequest(2, 40), s.request(setWatchesRequest(2, 77)))
	frame := proto.AppendInt32(proto.AppendInt32(proto.Frame(), 3), int32(proto.OpGetData))
	read := proto.Seal(proto.AppendRequest(frame, &proto.ReadRequest{Path: "/brokers/ids"}))
	require.Equal(t, slices.Clone(read), s.request(read))
}

func TestARefusedSetWatchesRequestEndsTheConnection(t *testing.T) {
	const throttled = -127
	harmless := slices.Concat(reply(1, proto.OK, 0), reply(notification, proto.OK, 30), reply(3, proto.NoNode, 0))
	for _, chunk := range []int{1, 7, 1000} {
		s := reconnectedAt(t, 40)
		s.request(setWatchesRequest(1, 40))
		s.request(setWatchesRequest(2, 40))
		for part := range slices.Chunk(harmless, chunk) {
			require.NoError(t, s.responses(part))
		}
		require.ErrorIs(t, s.responses(reply(2, throttled, 0)), errWatchesRefused)
	}
}
