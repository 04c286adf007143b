package sourceclient

// This file finds the redrive positions that the account may not describe. A listing hides them, or with
// Describe on the cluster has them although reading them fails. Neither may pass for "no redrive has
// run", and neither may hold up the other groups' offsets.

import (
	"errors"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/groupconfig"
	"barnabas/internal/protocol/sharestate"
)

// redriveAccess is the result of a request for a redrive position.
type redriveAccess struct {
	denied bool
	until  time.Time
}

// probeRedrives updates c.redrives for the groups of c.shares.
func (c *Client) probeRedrives(final bool) {
	previous := c.redrives
	c.redrives = map[string]redriveAccess{}
	for name, configs := range c.shares {
		if configs.overrides[groupconfig.DeadLetterTopic] != "" {
			name += sharestate.RedriveSuffix
		}
		if strings.HasSuffix(name, sharestate.RedriveSuffix) {
			c.redrives[name] = previous[name]
		}
	}
	for name, access := range c.redrives {
		if !final && time.Now().Before(access.until) {
			continue
		}
		req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: name}}}
		err := send(c, req, func(resp *kmsg.DescribeShareGroupOffsetsResponse) (err error) {
			for _, g := range resp.Groups {
				err = kerr.ErrorForCode(g.ErrorCode)
			}
			return err
		})
		denied := errors.Is(err, kerr.GroupAuthorizationFailed)
		if err != nil && !denied && !errors.Is(err, kerr.GroupIDNotFound) {
			return // the last results stay, and the next requests would wait as long
		}
		c.redrives[name] = redriveAccess{denied, time.Now().Add(denialKept)}
	}
}
