package members

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestApplicationsThatShareAGroup(t *testing.T) {
	for members, want := range map[string]string{ // each is CLIENT_ID:TOPICS
		"billing-1:orders shipping-1:orders":                "unrelated client ids",
		"rdkafka:orders consumer-g-1:orders":                "unrelated client ids",
		"rdkafka:orders rdkafka:orders,refunds":             "different subscriptions",
		"billing-1:orders billing-2:orders Billing3:orders": "",
		"rdkafka:orders,refunds rdkafka:refunds,orders":     "",
		"billing:orders shipping:refunds":                   "",
		"deadbeef-1234:orders cafebabe-5678:orders":         "",
		"x7k2pq:orders m3n9zz:orders":                       "",
		"ip-10-0-0-1:orders ip-10-0-0-2:orders":             "",
	} {
		var g Group
		for member := range strings.FieldsSeq(members) {
			id, topics, _ := strings.Cut(member, ":")
			g.Members = append(g.Members, Member{Client: id, ClientID: id, Subscription: Subscription{Topics: strings.Split(topics, ",")}})
		}
		shared, found := g.FindShared()
		assert.Equal(t, want, shared.Difference, members)
		assert.Equal(t, want != "", found, members)
	}
}
