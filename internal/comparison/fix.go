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

// allow returns the command that gives the account a right, or nil if its principal is unknown.
func (s Source) allow(operation string, resources ...string) *Fix {
	if s.Account == "" {
		return nil
	}
	return &Fix{Name: "acl add", Flags: []string{"--op=" + operation}, Operands: append([]string{s.Account}, resources...), Source: s.Bootstrap}
}

func (s Source) fixOf(err error) *Fix {
	if !errors.Is(err, ErrNoDescribe) {
		return nil
	}
	// That right also makes the source list all groups, and a listed group that cannot be read fails each sync.
	return s.allow("describe", "cluster", "group:*")
}
