package configs

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/groupconfig"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
)

// groupKeyList lists the names of all group configs, for the help text.
func groupKeyList() string {
	var names []string
	withShareGroups := groupconfig.Broker(func(string) string { return "share" })
	for _, k := range withShareGroups.Keys() {
		names = append(names, k.Name)
	}
	return strings.Join(names, ", ")
}

// allGroups names the existing groups, and the other groups with configs if the broker can list
// them, which takes Kafka 4.1's ListConfigResources.
func (s *byBroker) allGroups() ([]string, error) {
	if err := connect.RequireMetadata(context.Background(), s.client); err != nil {
		return nil, err
	}
	listed, err := kadm.NewClient(s.client).ListGroups(context.Background())
	if err != nil {
		return nil, err
	}
	names := listed.Groups()
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(context.Background(), s.client)
	if err != nil {
		return nil, err
	}
	req := kmsg.NewPtrListConfigResourcesRequest()
	req.ResourceTypes = []int8{int8(kmsg.ConfigResourceTypeGroupConfig)}
	if !slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == req.Key() && k.MaxVersion >= 1 }) {
		return names, nil
	}
	resp, err := req.RequestWith(context.Background(), s.client)
	if err != nil || resp.ErrorCode == kerr.ClusterAuthorizationFailed.Code {
		return names, err
	}
	for _, r := range resp.ConfigResources {
		names = append(names, r.Name)
	}
	slices.Sort(names)
	return slices.Compact(names), cli.CheckResponse(resp.ErrorCode, nil)
}
