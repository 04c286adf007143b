package comparison

// This file decides which SCRAM users the copy's cluster lacks. No cluster reveals a password, so
// nothing can copy or compare those.

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/protocol/acl"
)

// Users are the SCRAM users of a Side. The zero value has none.
type Users struct {
	Err        error               // why they are unknown
	Mechanisms map[string][]string // by user
	NoSCRAM    bool                // no listener is known to accept SCRAM
}

// AddUser returns the "user add" command that gives a user a password for each of the mechanisms.
func AddUser(name string, mechanisms []string) *Fix {
	f := &Fix{Name: "user add", Operands: []string{name}}
	for _, m := range mechanisms {
		f.Flags = append(f.Flags, "--mechanism="+m)
	}
	return f
}

// addMissingUsers reports the original's SCRAM users that applications need and the copy's cluster
// lacks, or that the users of a side are unknown.
func (c *comparer) addMissingUsers(apps applications) {
	original := c.original.Users
	copied := c.copied.Users
	if err := cmp.Or(original.Err, copied.Err); err != nil {
		// Without a SCRAM listener no user could log in, so it does not matter which ones exist.
		if !copied.NoSCRAM {
			v := differs(Unknown, "the SCRAM users could not be compared: %v", err)
			c.add(Difference{Kind: Login}, v.withFix(c.Source.fixOf(err)))
		}
		return
	}
	for _, name := range slices.Sorted(maps.Keys(original.Mechanisms)) {
		principal := acl.Principal{Type: "User", Name: name}
		u := user{
			name:     name,
			original: original.Mechanisms[name],
			copied:   copied.Mechanisms[name],
			copier:   c.copiers[principal.String()],
			noSCRAM:  copied.NoSCRAM,
		}
		c.add(Difference{Kind: Login}, u.judge(apps))
	}
}

// user is a SCRAM user of the original.
type user struct {
	name             string
	original, copied []string // the mechanisms for which it has a password on each side
	copier           bool     // it is the account of a mirror or a backup
	noSCRAM          bool     // no listener of the copy's cluster accepts SCRAM
}

// lackingMechanisms returns the mechanisms for which the user has a password only in the original.
func (u user) lackingMechanisms() []string {
	var lacking []string
	for _, mechanism := range u.original {
		if !slices.Contains(u.copied, mechanism) {
			lacking = append(lacking, mechanism)
		}
	}
	return lacking
}

// judge decides whether the copy's cluster lacks a password of the user. That blocks only if an
// application of the compared topics certainly needs the password.
func (u user) judge(apps applications) verdict {
	principal := acl.Principal{Type: "User", Name: u.name}
	namedByACL := apps.readers[principal] || apps.writers[principal]
	lacking := u.lackingMechanisms()
	switch {
	case len(lacking) == 0:
		return agree
	case u.copier:
		return agree // it logs in only to the original
	case !namedByACL && !apps.unnamed:
		return agree // ACLs name all clients of these topics, so this user belongs to other topics
	}

	text := "user " + u.name + " has no password for " + strings.Join(lacking, " or ")
	var v verdict
	switch {
	case u.noSCRAM:
		// The applications may log in by another mechanism here.
		v = differsMaybeOnPurpose(Closes, "%s; no listener accepts SCRAM here", text)
	case len(lacking) < len(u.original):
		// A client uses one mechanism, and no cluster tells which.
		v = differsMaybeOnPurpose(Closes, "%s, but has one for another mechanism", text)
	case !namedByACL:
		v = differsMaybeOnPurpose(Closes, "%s; no ACL tells whether it uses these topics", text)
	case apps.readOnly && !apps.readers[principal]:
		// Some standbys get their producers' users only at a failover.
		v = differsMaybeOnPurpose(Closes, "%s; it only writes, and no application may write here", text)
	case apps.mayBeCopier(principal):
		v = differsMaybeOnPurpose(Closes, "%s; it has no group, so it may be a backup or a mirror", text)
	default:
		v = differs(Closes, "%s", text)
	}
	return v.withFix(AddUser(u.name, lacking))
}
