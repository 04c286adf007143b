package comparison

import "errors"

// Fix is the barnabas command that removes a Difference. The tools add the connection flags.
type Fix struct {
	Name     string   `json:"name"` // with its subcommand, such as "acl add"
	Flags    []string `json:"flags,omitempty"`
	Operands []string `json:"operands,omitempty"`
	// Source has the bootstrap servers if the command is for the source, and not for the copy's cluster.
	Source string `json:"source,omitempty"`
}

// Source says how the original was read. Either field may be empty.
type Source struct {
	Bootstrap string
	Account   string // a principal
}

// ErrNoDescribe is why a source's ACLs and users are unknown.
var ErrNoDescribe = errors.New("the source's account lacks Describe on the cluster")

// allow returns the "acl add" command that allows the source's account an operation on resources in
// the source cluster. It returns nil if the account's principal is unknown.
func (s Source) allow(operation string, resources ...string) *Fix {
	if s.Account == "" {
		return nil
	}
	return &Fix{
		Name:     "acl add",
		Flags:    []string{"--op=" + operation},
		Operands: append([]string{s.Account}, resources...),
		Source:   s.Bootstrap,
	}
}

// fixOf returns the command that ends a failure to read the source's ACLs or users. Only
// ErrNoDescribe has one; for any other error it returns nil.
func (s Source) fixOf(err error) *Fix {
	if !errors.Is(err, ErrNoDescribe) {
		return nil
	}
	// Describe on the cluster also makes the source list all groups. A listed group that the account
	// cannot describe would fail each sync, so the command covers the groups too.
	return s.allow("describe", "cluster", "group:*")
}
