package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// UpdateFeatures, key 57, versions 0 and 1, to the controller (KIP-584). Changes by version:
//
//	1  upgrade types, and validate-only requests (KIP-778)
func (d *Dispatcher) updateFeatures(c *call, req *kmsg.UpdateFeaturesRequest) {
	if !d.mayCluster(c, kmsg.ACLOperationAlter) {
		resp := kmsg.NewPtrUpdateFeaturesResponse()
		resp.ErrorCode, resp.ErrorMessage = kerr.ClusterAuthorizationFailed.Code, new("Cluster authorization failed.")
		c.respond(resp)
		return
	}
	d.toController(c, req)
}
