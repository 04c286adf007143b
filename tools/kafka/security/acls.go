package security

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/lists"
	"barnabas/internal/protocol/acl"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/options"
)

var aclsOptions = []options.Option{
	{Name: "add", Doc: "Add ACLs."},
	{Name: "allow-host", Arity: options.Many, Value: "String: allow-host",
		Doc: "Host from which the principals of --allow-principal have access. Default: all hosts."},
	{Name: "allow-principal", Arity: options.Many, Value: "String: allow-principal",
		Doc: "Principal to allow, as principalType:name. User:'*' means all users."},
	{Name: "authorizer", Arity: options.One, Value: "String: authorizer",
		Doc: "Deprecated: the authorizer class. Only the default, kafka.security.authorizer.AclAuthorizer, is supported."},
	{Name: "authorizer-properties", Arity: options.Many, Value: "String: authorizer-properties",
		Doc: "Deprecated: authorizer properties, as key=value: zookeeper.connect=localhost:2181. " +
			"Works on ZooKeeper directly, so the brokers need not be running."},
	{Name: "bootstrap-server", Arity: options.One, Value: "String: server to connect to", Doc: "Brokers to connect to, as host:port, separated by commas."},
	{Name: "cluster", Doc: "Apply the ACLs to the cluster resource."},
	{Name: "command-config", Arity: options.Maybe, Value: "String: command-config", Doc: "Properties file with client configs. Only with --bootstrap-server."},
	{Name: "consumer", Doc: "The ACLs for a consumer: READ and DESCRIBE on topics and READ on groups."},
	{Name: "delegation-token", Arity: options.Many, Value: "String: delegation-token", Doc: "The delegation token that the ACLs apply to; '*' means all."},
	{Name: "deny-host", Arity: options.Many, Value: "String: deny-host",
		Doc: "Host from which the principals of --deny-principal are denied access. Default: all hosts."},
	{Name: "deny-principal", Arity: options.Many, Value: "String: deny-principal", Doc: "Principal to deny, as principalType:name. " +
		"Access is denied by default, so this is for exceptions to a broader allow ACL. Deny takes precedence over allow."},
	{Name: "force", Doc: "Do not ask for confirmation."},
	{Name: "group", Arity: options.Many, Value: "String: group", Doc: "The consumer group that the ACLs apply to; '*' means all."},
	{Name: "help", Doc: "Print this text."},
	{Name: "idempotent", Doc: "With --producer: also the ACL for an idempotent producer. Not needed with a transactional id."},
	{Name: "list", Doc: "List the ACLs of the given resources, or of all resources."},
	{Name: "operation", Arity: options.Many, Value: "String",
		Doc: "The operation to allow or deny: " + strings.Join(operationNames(allOperations), ", ") + ". (default: All)"},
	{Name: "principal", Arity: options.Maybe, Value: "String: principal", Doc: "With --list: only the ACLs of a principal, as principalType:name. Repeatable."},
	{Name: "producer", Doc: "The ACLs for a producer: WRITE, DESCRIBE and CREATE on topics."},
	{Name: "remove", Doc: "Remove ACLs."},
	{Name: "resource-pattern-type", Arity: options.One, Value: "ANY|MATCH|LITERAL|PREFIXED",
		Doc: "Resource pattern type: literal or prefixed. To list or remove, also any (either type, " +
			"with exactly that name) and match (every pattern that applies to that name). (default: LITERAL)"},
	{Name: "topic", Arity: options.Many, Value: "String: topic", Doc: "The topic that the ACLs apply to; '*' means all."},
	{Name: "transactional-id", Arity: options.Many, Value: "String: transactional-id", Doc: "The transactional id that the ACLs apply to; '*' means all."},
	{Name: "user-principal", Arity: options.Many, Value: "String: user-principal",
		Doc: "The user that the ACLs apply to, for creating and describing delegation tokens."},
	{Name: "version", Doc: "Print the version."},
	{Name: "zk-tls-config-file", Arity: options.One, Value: "String: Authorizer ZooKeeper TLS configuration",
		Doc: "Properties file with TLS configs for ZooKeeper."},
}

const throughZooKeeper = "Warning: support for ACL configuration directly through the authorizer is deprecated and " +
	"will be removed in a future release. Please use --bootstrap-server instead to set ACLs through the admin client."

// aclService reads and changes ACLs, through brokers or directly in ZooKeeper.
type aclService interface {
	find(acl.Filter) ([]acl.Binding, error)
	create([]acl.Binding) error
	remove([]acl.Filter) error
	// finish closes the connection, and returns the error of the command with its cause.
	finish(err error) error
}

// ACLs is kafka-acls.
func ACLs(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	cmd := cli.Command{Class: "kafka.admin.AclCommand", Intro: "This tool helps to manage acls on kafka.",
		Options: aclsOptions, OnParseError: cli.AsException, Stdout: stdout, Stderr: stderr}
	set, code, over := cmd.Parse(args)
	if over {
		return code
	}
	if reason := checkACLArgs(set); reason != "" {
		return cmd.Usage(reason)
	}
	if !set.Has("bootstrap-server") && cli.Compat39() {
		fmt.Fprintln(stderr, throughZooKeeper)
	}
	call, err := readACLArgs(set)
	var bad *cli.ArgumentError
	switch {
	case errors.As(err, &bad):
		return cmd.Usage(bad.Reason)
	case err == nil:
		err = runACLs(cmd, set, call, bufio.NewReader(stdin))
	}
	if err != nil {
		fmt.Fprintf(stdout, "Error while executing ACL command: %s\n%s\n", cli.ExecutionFailure(err), cli.StackTrace(err))
		return 1
	}
	return 0
}

func runACLs(cmd cli.Command, set *options.Set, call aclArgs, stdin *bufio.Reader) (err error) {
	service, err := openACLs(cmd, set)
	if err != nil {
		return err
	}
	defer func() { err = service.finish(err) }()
	switch {
	case set.Has("add"):
		err = addACLs(cmd, service, call)
	case set.Has("remove"):
		err = removeACLs(cmd, service, call, set.Has("force"), stdin)
	default:
		return listACLs(cmd, service, call)
	}
	if err != nil || cli.Compat39() {
		return err
	}
	return listACLs(cmd, service, call) // 2.8 prints the current ACLs afterwards
}

func addACLs(cmd cli.Command, service aclService, call aclArgs) error {
	for _, on := range call.on { // a broker would refuse it after the resources before it were changed
		if *on.filter.Name == "" {
			return &cli.Exception{Class: "org.apache.kafka.common.errors.InvalidRequestException", Reason: "Invalid empty resource name"}
		}
	}
	for _, on := range call.on {
		pattern := acl.Pattern{Resource: on.filter.Resource, Name: *on.filter.Name, Type: on.filter.Type}
		fmt.Fprintf(cmd.Stdout, "Adding ACLs for resource `%s`: \n %s \n\n", patternText(pattern.Resource, pattern.Name, pattern.Type), entryLines(on.entries))
		var bindings []acl.Binding
		for _, e := range on.entries {
			bindings = append(bindings, acl.Binding{Pattern: pattern, Entry: e})
		}
		if err := service.create(bindings); err != nil {
			return err
		}
	}
	return nil
}

func removeACLs(cmd cli.Command, service aclService, call aclArgs, force bool, stdin *bufio.Reader) error {
	for _, on := range call.on {
		resource := patternText(on.filter.Resource, *on.filter.Name, on.filter.Type)
		prompt := fmt.Sprintf("Are you sure you want to remove ACLs: \n %s \n from resource filter `%s`? (y/n)", entryLines(on.entries), resource)
		if len(on.entries) == 0 {
			prompt = fmt.Sprintf("Are you sure you want to delete all ACLs for resource filter `%s`? (y/n)", resource)
		}
		if !force {
			yes, err := confirmed(cmd, prompt, stdin)
			if err != nil {
				return err
			}
			if !yes {
				continue
			}
		}
		filters := []acl.Filter{on.filter}
		if len(on.entries) > 0 {
			filters = nil
		}
		for _, e := range on.entries {
			exact := on.filter
			exact.Principal, exact.Host, exact.Operation, exact.Permission = &e.Principal, &e.Host, e.Operation, e.Permission
			filters = append(filters, exact)
		}
		if err := service.remove(filters); err != nil {
			return err
		}
	}
	return nil
}

// confirmed fails at the end of the input, as Kafka's tool does: a script that cannot reply has not declined.
func confirmed(cmd cli.Command, prompt string, stdin *bufio.Reader) (bool, error) {
	fmt.Fprintln(cmd.Stdout, prompt)
	line, err := stdin.ReadString('\n')
	if err != nil && line == "" {
		return false, errors.New("standard input has no reply, so these ACLs were not removed; pass --force to remove them without a prompt")
	}
	return strings.EqualFold(strings.TrimRight(line, "\r\n"), "y"), nil
}

func listACLs(cmd cli.Command, service aclService, call aclArgs) error {
	filters := call.filters
	if len(filters) == 0 {
		filters = []acl.Filter{everyACL}
	}
	var all []acl.Binding
	for _, filter := range filters {
		found, err := service.find(filter)
		if err != nil {
			return err
		}
		all = append(all, found...)
	}
	all = lists.Distinct(all)
	cmd, flush := cmd.Buffered()
	defer flush()
	if len(call.principals) == 0 {
		printACLs(cmd, all)
	}
	for _, principal := range call.principals {
		fmt.Fprintf(cmd.Stdout, "ACLs for principal `%s`\n", principal)
		printACLs(cmd, slices.DeleteFunc(slices.Clone(all), func(b acl.Binding) bool { return b.Principal != principal.String() }))
	}
	return nil
}

func printACLs(cmd cli.Command, bindings []acl.Binding) {
	var patterns []acl.Pattern
	entries := map[acl.Pattern][]acl.Entry{}
	for _, b := range bindings {
		if entries[b.Pattern] == nil {
			patterns = append(patterns, b.Pattern)
		}
		entries[b.Pattern] = append(entries[b.Pattern], b.Entry)
	}
	for _, p := range patterns {
		fmt.Fprintf(cmd.Stdout, "Current ACLs for resource `%s`: \n %s \n\n", patternText(p.Resource, p.Name, p.Type), entryLines(entries[p]))
	}
}

func patternText(resource kmsg.ACLResourceType, name string, pattern kmsg.ACLResourcePatternType) string {
	return fmt.Sprintf("ResourcePattern(resourceType=%s, name=%s, patternType=%s)", resource, name, pattern)
}

func entryLines(entries []acl.Entry) string {
	lines := make([]string, len(entries))
	for i, e := range entries {
		lines[i] = fmt.Sprintf("\t(principal=%s, host=%s, operation=%s, permissionType=%s)", e.Principal, e.Host, e.Operation, e.Permission)
	}
	return strings.Join(lines, "\n")
}
