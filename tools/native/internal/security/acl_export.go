package security

import (
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/urfave/cli/v2"

	"barnabas/internal/protocol/acl"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
)

func aclExport() *cli.Command {
	return command.Spec{
		Name: "export", Usage: "print ACLs as kafka-acls commands", Arguments: "[RESOURCE...]", MinArgs: 0, MaxArgs: -1,
		Help: `Prints the commands that recreate the ACLs on this or another cluster. It takes the same filters as 'barnabas acl list'.

Fields: commands.

    barnabas acl export > acls.sh`,
		Flags: listFlags(),
		Run: func(c *command.Call) (output.Document, error) {
			found, err := listedACLs(c)
			if err != nil {
				return nil, err
			}
			return &commandsDocument{documents.Version, documents.List(aclCommands(c.String("bootstrap-server"), c.String("command-config"), found))}, nil
		},
	}.Build()
}

// commandsDocument is a list of shell commands.
type commandsDocument struct {
	Version  int      `json:"version"`
	Commands []string `json:"commands"`
}

func (d *commandsDocument) Show(w io.Writer) {
	for _, line := range d.Commands {
		fmt.Fprintln(w, line)
	}
}

var resourceOptions = map[kmsg.ACLResourceType]string{
	kmsg.ACLResourceTypeTopic: "--topic", kmsg.ACLResourceTypeGroup: "--group", kmsg.ACLResourceTypeTransactionalId: "--transactional-id",
	kmsg.ACLResourceTypeDelegationToken: "--delegation-token", kmsg.ACLResourceTypeUser: "--user-principal",
}

// aclCommands returns the kafka-acls commands that create the ACLs: one per principal, host and
// pattern, with all its operations.
func aclCommands(server, config string, bindings []acl.Binding) []string {
	type subject struct {
		pattern         acl.Pattern
		principal, host string
		permission      kmsg.ACLPermissionType
	}
	var order []subject
	ops := map[subject][]string{}
	for _, b := range bindings {
		s := subject{b.Pattern, b.Principal, b.Host, b.Permission}
		if ops[s] == nil {
			order = append(order, s)
		}
		ops[s] = append(ops[s], "--operation", acl.Word(b.Operation.String()))
	}
	var lines []string
	for _, s := range order {
		words := []string{"kafka-acls.sh", "--bootstrap-server", server}
		if config != "" {
			words = append(words, "--command-config", config)
		}
		verb := strings.ToLower(s.permission.String())
		words = append(words, "--add", "--"+verb+"-principal", s.principal, "--"+verb+"-host", s.host)
		words = append(words, ops[s]...)
		if option := resourceOptions[s.pattern.Resource]; option != "" {
			words = append(words, option, s.pattern.Name, "--resource-pattern-type", strings.ToLower(s.pattern.Type.String()))
		} else {
			words = append(words, "--cluster")
		}
		for i := range words {
			words[i] = shellWord(words[i])
		}
		lines = append(lines, strings.Join(words, " "))
	}
	return lines
}

var plainWord = regexp.MustCompile(`^[A-Za-z0-9_@%+=:,./-]+$`)

// shellWord quotes a word for a shell, since names of principals and groups are untrusted.
func shellWord(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
