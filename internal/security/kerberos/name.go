package kerberos

import (
	"fmt"
	"slices"
	"strings"

	"github.com/jcmturner/gokrb5/v8/iana/nametype"
	"github.com/jcmturner/gokrb5/v8/types"
)

// Name is a Kerberos principal in one of the two forms that Kafka accepts: primary@REALM or
// primary/instance@REALM.
type Name struct {
	Primary, Instance, Realm string
}

// ParseName parses a principal. realm is the default for a principal without one.
func ParseName(text, realm string) (Name, error) {
	name, own, named := strings.Cut(text, "@")
	if named {
		realm = own
	}
	return newName(strings.Split(name, "/"), realm, text)
}

// nameOf converts a principal from a Kerberos message.
func nameOf(p types.PrincipalName, realm string) (Name, error) {
	return newName(p.NameString, realm, p.PrincipalNameString()+"@"+realm)
}

// newName builds a name from its components. It rejects components that contain / or @, which could
// be mistaken for another principal.
func newName(components []string, realm, text string) (Name, error) {
	odd := func(part string) bool { return strings.ContainsAny(part, "/@") }
	if len(components) < 1 || len(components) > 2 || slices.Contains(components, "") ||
		slices.ContainsFunc(components, odd) || realm == "" || odd(realm) {
		return Name{}, fmt.Errorf("malformed Kerberos principal %q", text)
	}
	n := Name{Primary: components[0], Realm: realm}
	if len(components) == 2 {
		n.Instance = components[1]
	}
	return n, nil
}

func (n Name) String() string { return n.withoutRealm() + "@" + n.Realm }

// withoutRealm is the name without its realm.
func (n Name) withoutRealm() string {
	if n.Instance == "" {
		return n.Primary
	}
	return n.Primary + "/" + n.Instance
}

func (n Name) principal() types.PrincipalName {
	return types.NewPrincipalName(nametype.KRB_NT_PRINCIPAL, n.withoutRealm())
}
