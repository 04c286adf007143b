package cluster

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/zkstate/admin"
)

// Users returns the users that have SCRAM credentials (KIP-554), sorted. If names are given, it
// describes only those users.
func (c *Cluster) Users(ctx context.Context, names ...string) ([]admin.ScramDescription, error) {
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	for _, name := range names {
		u := kmsg.NewDescribeUserSCRAMCredentialsRequestUser()
		u.Name = name
		req.Users = append(req.Users, u)
	}
	resp, err := req.RequestWith(ctx, c.client)
	if err != nil {
		return nil, err
	}
	if err := ErrorOf(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	var users []admin.ScramDescription
	for _, r := range resp.Results {
		if r.ErrorCode == kerr.ResourceNotFound.Code {
			continue
		}
		u := admin.ScramDescription{User: r.User, Err: ErrorOf(r.ErrorCode, r.ErrorMessage)}
		for _, info := range r.CredentialInfos {
			u.Credentials = append(u.Credentials, admin.ScramInfo{Mechanism: admin.ScramMechanism(info.Mechanism), Iterations: info.Iterations})
		}
		users = append(users, u)
	}
	slices.SortFunc(users, func(a, b admin.ScramDescription) int { return cmp.Compare(a.User, b.User) })
	return users, nil
}

// NewPassword is a user's new password for one SCRAM mechanism.
type NewPassword struct {
	admin.ScramInfo
	Password string
}

// AlterUser sets and deletes a user's SCRAM credentials atomically. Only salted passwords are sent
// to brokers.
func (c *Cluster) AlterUser(ctx context.Context, name string, set []NewPassword, remove []admin.ScramMechanism) error {
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	for _, m := range remove {
		d := kmsg.NewAlterUserSCRAMCredentialsRequestDeletion()
		d.Name, d.Mechanism = name, int8(m)
		req.Deletions = append(req.Deletions, d)
	}
	for _, one := range set {
		u := kmsg.NewAlterUserSCRAMCredentialsRequestUpsertion()
		u.Name, u.Mechanism, u.Iterations, u.Salt = name, int8(one.Mechanism), one.Iterations, admin.NewSalt()
		var err error
		u.SaltedPassword, err = admin.SaltPassword(one.Mechanism, one.Password, u.Salt, int(one.Iterations))
		if err != nil {
			return err
		}
		req.Upsertions = append(req.Upsertions, u)
	}
	resp, err := req.RequestWith(ctx, c.client)
	if err != nil {
		return err
	}
	var failed []error
	for _, r := range resp.Results {
		failed = append(failed, ErrorOf(r.ErrorCode, r.ErrorMessage))
	}
	return errors.Join(failed...)
}
