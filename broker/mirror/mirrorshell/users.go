package mirrorshell

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/config"
	"barnabas/internal/protocol/clientauth"
	"barnabas/internal/protocol/comparison"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate/admin"
)

// users is mirror.CoordinatorConfig.Users.
func (c *cluster) users(names []string) comparison.Users {
	users := comparison.Users{Mechanisms: map[string][]string{}, NoSCRAM: !acceptsSCRAM(c.s.cfg.Effective())}
	if len(names) == 0 { // the request would describe all
		return users
	}
	ctx, cancel := c.zkContext()
	defer cancel()
	var described []admin.ScramDescription
	described, users.Err = c.s.cfg.Admin.DescribeUserScramCredentials(ctx, nil)
	for _, u := range described {
		_, wanted := slices.BinarySearch(names, u.User)
		if wanted && u.Err != nil && !errors.Is(u.Err, kerr.ResourceNotFound) {
			users.Err = u.Err
		}
		for _, credential := range u.Credentials {
			users.Mechanisms[u.User] = append(users.Mechanisms[u.User], credential.Mechanism.String())
		}
	}
	return users
}

func acceptsSCRAM(v *config.Values) bool {
	isSCRAM := func(name string) bool {
		_, known := admin.ParseScramMechanism(name)
		return known
	}
	listeners, _ := v.Listeners() // the broker has checked them
	return slices.ContainsFunc(listeners, func(l config.Listener) bool {
		return l.Authenticated() && slices.ContainsFunc(config.SplitList(v.ForListener(l.Name, "sasl.enabled.mechanisms")), isSCRAM)
	})
}

// accountReader returns a mirror.CoordinatorConfig.Account. It remembers its result, since a decryption is slow.
func (s *Service) accountReader() func(mirrorstate.Source) string {
	var last mirrorstate.Source
	var principal string
	return func(stored mirrorstate.Source) string {
		if !stored.Equal(last) {
			plain, _ := s.secrets.Decrypt(stored) // the connection reports a failure
			principal = clientauth.Principal(plain.Properties)
			last = stored
		}
		return principal
	}
}
