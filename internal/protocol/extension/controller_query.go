package extension

import "github.com/twmb/franz-go/pkg/kmsg"

// ControllerQuery asks the controller for Deletions or for MetadataRefusals. A response has one subject.
type ControllerQuery struct {
	Deletions        bool `json:"deletions,omitempty"`
	MetadataRefusals bool `json:"metadata_refusals,omitempty"`
}

// Request returns a request that lists no reassignments, and has the query.
func (q ControllerQuery) Request() *kmsg.ListPartitionReassignmentsRequest {
	req := ListPartitionReassignments.empty()
	encode(&req.UnknownTags, q)
	return req
}
