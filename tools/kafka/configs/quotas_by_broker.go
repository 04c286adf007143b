package configs

import (
	"context"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/config"
	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/zkstate/admin"
)

// Quotas of clients, users and addresses, and the credentials of users, have APIs of their own
// (KIP-546, KIP-554).

// quotaPart is how the protocol names a part of a quota's entity.
var quotaPart = map[string]string{usersType: admin.UserPart, clientsType: admin.ClientIDPart, ipsType: admin.IPPart}

// shownParts are the parts' display names, in display order.
var shownParts = [][2]string{{admin.UserPart, "user-principal"}, {admin.ClientIDPart, "client-id"}, {admin.IPPart, "ip"}}

// requireAPI fails with a remedy if the brokers do not serve an API.
func (s *byBroker) requireAPI(req kmsg.Request) error {
	ok, err := cluster.Serves(context.Background(), s.client, req.Key())
	if err == nil && !ok {
		return &cli.ArgumentError{Reason: fmt.Sprintf("The brokers do not serve %s; quotas and credentials can "+
			"be read and changed with --zookeeper in place of --bootstrap-server", kmsg.NameForKey(req.Key()))}
	}
	return err
}

// quotasOf reads the quotas of exactly the requested entities.
func (s *byBroker) quotasOf(a configsArgs) ([]admin.QuotaDescription, error) {
	if err := s.requireAPI(kmsg.NewPtrDescribeClientQuotasRequest()); err != nil {
		return nil, err
	}
	var filters []admin.QuotaFilter
	for i, t := range a.types {
		f := admin.QuotaFilter{Type: quotaPart[t], Match: admin.MatchAny}
		if i < len(a.names) {
			f.Match = admin.MatchDefault
			if a.names[i] != "" {
				f.Match, f.Name = admin.MatchExact, &a.names[i]
			}
		}
		filters = append(filters, f)
	}
	return cluster.New(s.client).Quotas(context.Background(), true, filters...)
}

func (s *byBroker) describeQuotas(a configsArgs) error {
	entries, err := s.quotasOf(a)
	if err != nil {
		return err
	}
	lines := make([]string, len(entries))
	for i, e := range entries {
		lines[i] = quotaLine(e)
	}
	sort.Strings(lines)
	if len(lines) > 0 {
		fmt.Fprintln(s.cmd.Stdout, strings.Join(lines, "\n"))
	}
	if slices.Contains(a.types, usersType) && !slices.Contains(a.types, clientsType) && !slices.Contains(a.names, "") {
		return s.describeCredentials(a.names)
	}
	return nil
}

func quotaLine(e admin.QuotaDescription) string {
	var parts []string
	for _, shown := range shownParts {
		for _, part := range e.Entity {
			switch {
			case part.Type != shown[0]:
			case part.Name == nil:
				parts = append(parts, "the default "+shown[1])
			default:
				parts = append(parts, fmt.Sprintf("%s '%s'", shown[1], *part.Name))
			}
		}
	}
	values := make([]string, len(e.Values))
	for i, v := range e.Values {
		values[i] = v.Key + "=" + config.FormatDouble(v.Value)
	}
	sort.Strings(values)
	return fmt.Sprintf("Quota configs for %s are %s", strings.Join(parts, ", "), strings.Join(values, ", "))
}

func (s *byBroker) describeCredentials(users []string) error {
	if err := s.requireAPI(kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()); err != nil {
		return err
	}
	found, err := cluster.New(s.client).Users(context.Background(), users...)
	if err != nil {
		return err
	}
	cmd, flush := s.cmd.Buffered()
	defer flush()
	for _, u := range found {
		if u.Err != nil {
			continue
		}
		var infos []string
		for _, c := range u.Credentials {
			infos = append(infos, fmt.Sprintf("%s=iterations=%d", c.Mechanism, c.Iterations))
		}
		fmt.Fprintf(cmd.Stdout, "SCRAM credential configs for user-principal '%s' are %s\n", u.User, strings.Join(infos, ", "))
	}
	return nil
}

func isScram(key string) bool { return slices.Contains(scramMechanismNames, key) }

// checkQuotaKeys refuses keys that an entity cannot have, and changing quotas and credentials
// together.
func checkQuotaKeys(a configsArgs) error {
	isQuota := func(key string) bool { return slices.Contains(clientQuotaKeys, key) }
	check := func(keys []string, verb string) error {
		var unknown []string
		for _, key := range keys {
			switch {
			case a.types[0] == ipsType && key != "connection_creation_rate", a.types[0] != ipsType && !isQuota(key) && !isScram(key):
				unknown = append(unknown, key)
			case isScram(key) && slices.Contains(a.types, clientsType):
				unknown = append(unknown, key)
			}
		}
		if unknown == nil {
			return nil
		}
		what := "quota and SCRAM credential configs can be " + verb + " for 'users'"
		switch {
		case a.types[0] == ipsType:
			return &cli.ArgumentError{Reason: "Only connection quota configs can be added for 'ips' using --bootstrap-server. " +
				"Unexpected config names: " + strings.Join(unknown, ",")}
		case slices.Contains(a.types, clientsType):
			what = "quota configs can be " + verb + " for 'clients'"
		}
		return &cli.ArgumentError{Reason: fmt.Sprintf("Only %s using --bootstrap-server. Unexpected config names: Set(%s)", what, strings.Join(unknown, ", "))}
	}
	if err := check(keysOf(a.add), "added"); err != nil {
		return err
	}
	if err := check(a.remove, "deleted"); err != nil {
		return err
	}
	all := append(keysOf(a.add), a.remove...)
	if slices.ContainsFunc(all, isScram) {
		if slices.Contains(a.names, "") {
			return &cli.ArgumentError{Reason: "The use of --entity-default or --user-defaults " +
				"is not allowed with User SCRAM Credentials using --bootstrap-server."}
		}
		if slices.ContainsFunc(all, isQuota) {
			return &cli.ArgumentError{Reason: "Cannot alter both quota and SCRAM credential configs simultaneously for 'users' using --bootstrap-server."}
		}
	}
	return nil
}

func (s *byBroker) alterQuotas(a configsArgs) error {
	if err := checkQuotaKeys(a); err != nil {
		return err
	}
	if slices.ContainsFunc(append(keysOf(a.add), a.remove...), isScram) {
		return s.alterCredentials(a)
	}
	existing, err := s.quotasOf(a)
	if err != nil {
		return err
	}
	has := func(key string) bool {
		return len(existing) > 0 && slices.ContainsFunc(existing[0].Values, func(v admin.QuotaValue) bool { return v.Key == key })
	}
	if err := checkConfigsExist(a.remove, has); err != nil {
		return err
	}
	var entity admin.QuotaEntity
	for i, t := range a.types {
		part := admin.EntityPart{Type: quotaPart[t]}
		if a.names[i] != "" {
			part.Name = &a.names[i]
		}
		entity = append(entity, part)
	}
	var ops []admin.QuotaOp
	for _, add := range a.add {
		value, err := config.ParseDouble(add.value)
		if err != nil {
			return &cli.ArgumentError{Reason: fmt.Sprintf("Cannot parse quota configuration value for %s: %s", add.key, add.value)}
		}
		ops = append(ops, admin.QuotaOp{Key: add.key, Value: value})
	}
	for _, key := range a.remove {
		ops = append(ops, admin.QuotaOp{Key: key, Remove: true})
	}
	return cluster.New(s.client).AlterQuotas(context.Background(), entity, ops, false)
}

// alterCredentials sets and removes credentials of one user.
func (s *byBroker) alterCredentials(a configsArgs) error {
	var remove []admin.ScramMechanism
	for _, key := range a.remove {
		remove = append(remove, scramMechanism(key))
	}
	var set []cluster.NewPassword
	for _, add := range a.add {
		iterations, password, err := scramSecret(add.key, add.value)
		if err != nil {
			return err
		}
		set = append(set, cluster.NewPassword{ScramInfo: admin.ScramInfo{Mechanism: scramMechanism(add.key),
			Iterations: int32(iterations)}, Password: password})
	}
	if err := s.requireAPI(kmsg.NewPtrAlterUserSCRAMCredentialsRequest()); err != nil {
		return err
	}
	return cluster.New(s.client).AlterUser(context.Background(), a.names[0], set, remove)
}

func scramMechanism(name string) admin.ScramMechanism {
	if name == admin.ScramSHA512.String() {
		return admin.ScramSHA512
	}
	return admin.ScramSHA256
}
