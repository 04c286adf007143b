package native

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/urfave/cli/v2"

	"barnabas/admin/cluster"
	"barnabas/broker/acl"
	"barnabas/internal/documents"
)

func aclAdd() *cli.Command {
	return command{
		name: "add", usage: "add allow or deny ACLs", arguments: "PRINCIPAL RESOURCE...", minArgs: 2, maxArgs: -1, alters: true, warns: true,
		help: `Adds ACLs for a principal (TYPE:NAME; User:* is every user) to each resource, one per operation and host. ` + resourceArguments + `; a NAME of * matches every resource of the type. Existing ACLs are unchanged.

--producer allows create, write and describe on topics, write and describe on transactional ids. --consumer allows read and describe on topics, read on groups.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error).

    barnabas acl add User:billing topic:orders group:billing --consumer
    barnabas acl add User:alice topic:pay. --prefixed --op read,describe --host 10.0.0.7 --dry-run
    barnabas acl add User:mallory topic:* --op all --deny`,
		flags: []cli.Flag{
			many("op", "`OPERATION`, such as read or alter-configs, or all (repeatable, or comma-separated)"),
			many("host", "client host `ADDRESS` or CIDR range (repeatable; default: all hosts)"),
			&cli.BoolFlag{Name: "deny", Usage: "add deny ACLs, which take precedence over allow ACLs"},
			&cli.BoolFlag{Name: "producer", Usage: "allow the operations that a producer needs"},
			&cli.BoolFlag{Name: "consumer", Usage: "allow the operations that a consumer needs"},
			&cli.BoolFlag{Name: "idempotent", Usage: "with --producer: also allow idempotent-write on the cluster, which brokers before 3.0 require"},
			prefixedFlag(),
		},
		run: addACLs,
	}.build()
}

func addACLs(c *call) (document, error) {
	bindings, err := c.requestedACLs()
	if err != nil {
		return nil, err
	}
	var there []acl.Binding
	seen := map[acl.Pattern]bool{}
	for _, b := range bindings {
		if seen[b.Pattern] {
			continue
		}
		seen[b.Pattern] = true
		found, err := c.cluster.ACLs(c.ctx, acl.Filter{Resource: b.Resource, Name: &b.Name,
			Type: b.Pattern.Type, Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny})
		if err != nil {
			return nil, err
		}
		there = append(there, found...)
	}
	missing := slices.DeleteFunc(slices.Clone(bindings), func(b acl.Binding) bool { return slices.Contains(there, b) })
	warnings, err := c.aclWarnings(missing, true)
	if err != nil {
		return nil, err
	}
	if err := c.warn(warnings, c.Args().Get(1)); err != nil {
		return nil, err
	}
	d := &changes{documents.Version, c.Bool("dry-run"), []change{}}
	failed := make([]error, len(missing))
	if !d.DryRun && len(missing) > 0 {
		if failed, err = c.cluster.AddACLs(c.ctx, missing); err != nil {
			return nil, err
		}
	}
	for _, b := range bindings {
		one := aclChange("add", b)
		at := slices.Index(missing, b)
		if at < 0 {
			one.Action, one.What = "leave", one.What+": already exists"
			_ = d.result(one, nil)
			continue
		}
		_ = d.result(one, failed[at])
	}
	return d, exitOfFirst(failed)
}

func aclChange(action string, b acl.Binding) change {
	line := aclLineOf(b)
	name := line.resource()
	if b.Pattern.Type == kmsg.ACLResourcePatternTypePrefixed {
		name += " (prefixed)"
	}
	return change{Kind: "acl", Name: name, Action: action, What: line.sentence()}
}

// requestedACLs returns the ACLs that `acl add` would create, in the order of its resources.
func (c *call) requestedACLs() ([]acl.Binding, error) {
	args := c.Args().Slice()
	principal, err := acl.ParsePrincipal(args[0])
	if err != nil {
		return nil, wrongUsage("the principal %s is not of the form TYPE:NAME, such as User:alice", args[0])
	}
	needs, err := c.needs()
	if err != nil {
		return nil, err
	}
	resources := args[1:]
	if c.Bool("idempotent") && !slices.Contains(resources, "cluster") {
		resources = append(resources, "cluster")
	}
	hosts := c.values("host")
	if len(hosts) == 0 {
		hosts = []string{acl.Wildcard}
	}
	permission := kmsg.ACLPermissionTypeAllow
	if c.Bool("deny") {
		permission = kmsg.ACLPermissionTypeDeny
	}
	var all []acl.Binding
	for _, text := range resources {
		kind, name, err := readResource(text, false)
		if err != nil {
			return nil, err
		}
		pattern := acl.Pattern{Resource: kind, Name: *name, Type: c.patternType()}
		if kind == kmsg.ACLResourceTypeCluster {
			pattern.Type = kmsg.ACLResourcePatternTypeLiteral
		}
		ops, err := operationsOn(kind, needs)
		if err != nil {
			return nil, err
		}
		for _, op := range ops {
			for _, host := range hosts {
				b := acl.Binding{Pattern: pattern, Entry: acl.Entry{Principal: principal.String(), Host: host, Operation: op, Permission: permission}}
				if !slices.Contains(all, b) {
					all = append(all, b)
				}
			}
		}
	}
	return all, nil
}

// needs returns the operations of the given roles, or those given explicitly.
func (c *call) needs() ([]acl.Need, error) {
	ops, err := c.operations()
	producer, consumer := c.Bool("producer"), c.Bool("consumer")
	switch {
	case err != nil:
		return nil, err
	case len(ops) > 0 == (producer || consumer):
		return nil, wrongUsage("either --op, or --producer and --consumer, is required")
	case c.Bool("deny") && len(ops) == 0:
		return nil, wrongUsage("--deny requires --op")
	case c.Bool("idempotent") && !producer:
		return nil, wrongUsage("--idempotent requires --producer")
	case len(ops) > 0:
		return []acl.Need{{Resource: kmsg.ACLResourceTypeAny, Operations: ops}}, nil
	}
	var needs []acl.Need
	if producer {
		needs = acl.ProducerNeeds()
	}
	if c.Bool("idempotent") {
		needs = append(needs, acl.IdempotentNeed())
	}
	if consumer {
		needs = append(needs, acl.ConsumerNeeds()...)
	}
	return needs, nil
}

// operationsOn returns the operations needed on a resource. A resource that needs none is a usage
// error.
func operationsOn(resource kmsg.ACLResourceType, needs []acl.Need) ([]kmsg.ACLOperation, error) {
	var ops []kmsg.ACLOperation
	for _, n := range needs {
		if n.Resource != resource && n.Resource != kmsg.ACLResourceTypeAny {
			continue
		}
		for _, op := range n.Operations {
			if err := checkOperation(op, resource); err != nil {
				return nil, err
			}
			if !slices.Contains(ops, op) {
				ops = append(ops, op)
			}
		}
	}
	if len(ops) == 0 {
		return nil, wrongUsage("--producer and --consumer need no ACL on a resource of type %s", kebab(resource))
	}
	return ops, nil
}

func aclRemove() *cli.Command {
	return command{
		name: "remove", usage: "remove ACLs", arguments: "PRINCIPAL RESOURCE...", minArgs: 2, maxArgs: -1, alters: true, risky: true,
		help: `Removes a principal's ACLs from the resources, all or those that match the flags, and lists each. The principal any matches every principal. Only literal ACLs with exactly that name are removed, or with --prefixed only prefixed ones. ` + resourceArguments + `. At a terminal the first resource must be typed to confirm; otherwise --yes is required.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error).

    barnabas acl remove User:alice topic:orders --op write --dry-run
    barnabas acl remove any topic:old. --prefixed --yes`,
		flags: append(entryFlags(), prefixedFlag()),
		run: func(c *call) (document, error) {
			args := c.Args().Slice()
			for _, text := range args[1:] {
				if _, _, err := readResource(text, false); err != nil {
					return nil, err
				}
			}
			filters, err := aclFilters(args[1:], args[:1], c.patternType())
			if err != nil {
				return nil, err
			}
			if filters, err = c.withEntryFlags(filters); err != nil {
				return nil, err
			}
			what := "removing ACLs from " + strings.Join(args[1:], ", ")
			if err := c.confirmable(what, irreversible); err != nil {
				return nil, err
			}
			found, err := c.findACLs(filters)
			if err != nil {
				return nil, err
			}
			if len(found) == 0 {
				return nil, &cluster.NotFoundError{Kind: "ACL", Name: "for " + args[0] + " on " + strings.Join(args[1:], ", ")}
			}
			warnings, err := c.aclWarnings(found, false)
			if err != nil {
				return nil, err
			}
			c.showWarnings(warnings)
			if err := c.confirm(what, args[1]); err != nil {
				return nil, err
			}
			d := &changes{documents.Version, c.Bool("dry-run"), []change{}}
			if !d.DryRun {
				err = c.cluster.RemoveACLs(c.ctx, filters)
			}
			for _, b := range found {
				_ = d.result(aclChange("remove", b), err)
			}
			return d, exitOfFirst([]error{err})
		},
	}.build()
}
