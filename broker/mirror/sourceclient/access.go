package sourceclient

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// AllowsUnlisted implements mirror.Source. An account that sees a topic without ACLs is a super user,
// unless allow.everyone.if.no.acl.found is true.
func (c *Client) AllowsUnlisted() (allows *bool, err error) {
	const name = "allow.everyone.if.no.acl.found"
	if len(c.brokers) == 0 {
		return nil, errors.New("the source has listed no broker")
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(c.brokers[0])), ConfigNames: []string{name}},
	}
	err = send(c, req, func(resp *kmsg.DescribeConfigsResponse) error {
		for _, r := range resp.Resources {
			i := slices.IndexFunc(r.Configs, func(e kmsg.DescribeConfigsResponseResourceConfig) bool { return e.Name == name })
			switch refusal := kerr.ErrorForCode(r.ErrorCode); {
			case kerr.IsRetriable(refusal):
				return refusal
			case refusal != nil:
				allows = new(true) // no super user is refused
			case i < 0:
				allows = new(false)
			case r.Configs[i].Value != nil:
				allows = new(strings.EqualFold(strings.TrimSpace(*r.Configs[i].Value), "true"))
			case !c.logsIn:
				allows = new(true) // it is set, and anyone can connect as this account does
			}
		}
		return nil
	})
	return allows, err
}

// HiddenTopics returns the selected topics that have logs, and that the account may not describe. Metadata
// leaves those out without an error. It needs Describe on the cluster.
func (c *Client) HiddenTopics(selected func(string) bool) (hidden []string, err error) {
	names := map[string]bool{}
	err = send(c, kmsg.NewPtrDescribeLogDirsRequest(), func(resp *kmsg.DescribeLogDirsResponse) error {
		for _, dir := range resp.Dirs {
			for _, t := range dir.Topics {
				if len(t.Partitions) > 0 && selected(t.Topic) {
					names[t.Topic] = true
				}
			}
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	if len(names) == 0 {
		return nil, err
	}
	// A log may also belong to a topic that was just created or deleted.
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range slices.Sorted(maps.Keys(names)) {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	err = cmp.Or(err, send(c, req, func(resp *kmsg.MetadataResponse) error {
		for _, t := range resp.Topics {
			if t.ErrorCode == kerr.TopicAuthorizationFailed.Code && t.Topic != nil {
				hidden = append(hidden, *t.Topic)
			}
		}
		return nil
	}))
	slices.Sort(hidden)
	return hidden, err
}
