package comparison

// This file decides which SCRAM users the copy's cluster lacks. No cluster reveals a password, so
// nothing can copy or compare those.

import (
	"cmp"
	"slices"
	"strings"

	"barnabas/broker/acl"
)

// Users are the SCRAM users of a Side. The zero value has none.
type Users struct {
	Err        error               // why they are unknown
	Mechanisms map[string][]string // by user
	NoSCRAM    bool                // no listener is known to accept SCRAM
}

// AddUser returns the command that creates a user with some mechanisms.
func AddUser(name string, mechanisms []string) *Fix {
	f := &Fix{Name: "user add", Operands: []string{name}}
	for _, m := range mechanisms {
		f.Flags = append(f.Flags, "--mechanism="+m)
	}
	return f
}

func (a accessComparer) addMissingUsers(apps applications) {
	was, is := a.original.Users, a.copied.Users
	if err := cmp.Or(was.Err, is.Err); err != nil {
		if !is.NoSCRAM { // otherwise no user could log in anyway
			a.add(Difference{Kind: Login, Fix: a.Source.fixOf(err)}, Unknown, "the SCRAM users could not be compared: %v", err)
		}
		return
	}
	for _, name := range sortedKeys(was.Mechanisms) {
		principal := acl.Principal{Type: "User", Name: name}
		named := apps.readers[principal] || apps.writers[principal]
		lacking := slices.DeleteFunc(slices.Clone(was.Mechanisms[name]), func(m string) bool { return slices.Contains(is.Mechanisms[name], m) })
		if len(lacking) == 0 || a.copiers[principal.String()] || !named && !apps.unnamed {
			continue
		}
		d := Difference{Kind: Login, Fix: AddUser(name, lacking), MayBeIntended: true}
		text := "user " + name + " has no password for " + strings.Join(lacking, " or ")
		switch {
		case is.NoSCRAM: // the applications may log in by another mechanism here
			a.add(d, Closes, "%s; no listener accepts SCRAM here", text)
		case len(lacking) < len(was.Mechanisms[name]): // a client uses one mechanism, and no cluster tells which
			a.add(d, Closes, "%s, but has one for another mechanism", text)
		case !named:
			a.add(d, Closes, "%s; no ACL tells whether it uses these topics", text)
		case apps.readOnly && !apps.readers[principal]:
			a.add(d, Closes, "%s; it only writes, and no application may write here", text)
		case apps.onlyCopies(principal):
			a.add(d, Closes, "%s; it has no group, so it may be a backup or a mirror", text)
		default:
			d.MayBeIntended = false
			a.add(d, Closes, "%s", text)
		}
	}
}
