package sharegroups

import (
	"fmt"
	"strings"

	"github.com/stretchr/testify/assert"
)

func playLimits(s *script) {
	s.createQueue(1)
	for i := range maxMembers {
		assert.NotContains(s.t, s.request(heartbeat(s.name, fmt.Sprint(i), 0, s.name), "MemberEpoch"), "Error")
	}
	s.expect("GROUP_MAX_SIZE_REACHED", s.request(heartbeat(s.name, "extra", 0, s.name)))
	s.request(heartbeat(s.name, "0", 0, s.name), "MemberEpoch")

	for i := range maxSessions {
		c := s.consumer(fmt.Sprint(i))
		defer c.close()
		assert.NotContains(s.t, c.do(call{}), "Error")
		c.do(call{Epoch: new(int32(0))})
	}
	s.expect("SHARE_SESSION_LIMIT_REACHED", s.consumer("extra").do(call{}))
}

func playSessions(s *script) {
	s.createQueue(1)
	s.produce(0, 5)
	a, b := s.consumer("a"), s.consumer("b")
	a.take(call{MaxRecords: 5})
	for _, r := range []call{{Version: 1}, {}, {Acknowledge: true, Version: 1}, {Acknowledge: true}} {
		for _, r.Acks = range [][]ack{nil, acks(0, 0, accept)} {
			for _, epoch := range []int32{1, -1, -2, 0} { // without a session
				r.Epoch = &epoch
				b.do(r)
			}
			b.do(call{Epoch: new(int32(0))})
			for _, epoch := range []int32{2, 1, 1, 2, -2, 0, 3, 1, -1, -1, 2} {
				r.Epoch = &epoch
				b.do(r)
			}
		}
		r.Epoch, r.Acks = nil, nil
		for _, id := range []*string{nil, new(""), new(" "), new(strings.Repeat("m", 36)), new(strings.Repeat("m", 37))} {
			c := s.consumer("")
			c.id = id
			c.do(r)
			c.close()
		}
		for _, group := range []*string{nil, new("")} {
			c := s.consumer("c")
			c.group = group
			c.do(r)
			c.close()
		}
	}
	s.expect("INVALID_REQUEST", a.do(call{Renews: true, MaxRecords: 1}))
	s.expect("INVALID_REQUEST", a.do(call{Renews: true, MaxBytes: 1}))

	// A member keeps its records when it opens its session again, but not when the session ends.
	a.do(call{Epoch: new(int32(0))})
	assert.Empty(s.t, b.fetch(call{MaxRecords: 5}))
	a.acknowledge(0, 0, accept)
	a.do(call{Epoch: new(int32(-1)), Acks: acks(1, 1, accept)})
	s.expect("[2-4#2]", b.take(call{MaxRecords: 5}))
	a.do(call{})
	b.disconnect()
	s.expect("[2-4#3]", a.take(call{MaxRecords: 5}))
}

func playSessionPartitions(s *script) {
	s.createQueue(2)
	a := s.consumer("a")
	a.do(call{Partition: 1})
	a.do(call{Acknowledge: true, Partition: 1, Acks: acks(0, 0, accept)})
	s.produce(1, 3)
	s.expect("Partition=1", a.take(call{MaxRecords: 5})) // the request names only partition 0
	a.do(call{Forget: []int32{1}})
	s.produce(1, 3)
	assert.Empty(s.t, a.fetch(call{MaxRecords: 5}))
	a.do(call{Acknowledge: true, Partition: 1, Acks: acks(0, 2, accept)})
	s.expect("[3-5#1]", a.take(call{Partition: 1, MaxRecords: 5}))

	s.differs("UNKNOWN_SERVER_ERROR", "UNKNOWN_TOPIC_ID", s.consumer("b").responseTo(call{Topic: "unknown"}))
	s.createTopic(s.name+"-unassigned", 1)
	for _, r := range []call{{Partition: 2}, {Partition: -1}, {Topic: s.name + "-unassigned"}} {
		c := s.consumer("c")
		c.do(r)
		r.Acks = acks(0, 0, accept)
		c.do(r)
		r.Acknowledge = true
		c.do(r)
		c.close()
		if r.Partition != 0 {
			s.expect("UNKNOWN_TOPIC", c.take(call{Topic: r.Topic, Partition: r.Partition, MaxRecords: 1}))
			c.close()
		}
	}
}
