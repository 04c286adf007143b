package api

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/protocol/undelete"
	"barnabas/zkstate/admin/audit"
)

// auditedCommand describes a private command. The zero value is a command that changes nothing.
type auditedCommand struct {
	operation string
	resource  audit.Resource
	changes   []string
}

// auditCommand adds the outcome of a private command to the lines of its carrier.
func (c *call) auditCommand(command auditedCommand, code int16, pending bool) {
	if a := c.audited; a != nil && command.operation != "" {
		a.common.Operation = command.operation
		if pending {
			a.common.Result = audit.Started
		}
		a.add(command.resource, code, command.changes...)
	}
}

// commandOptions describes the options that are set.
func commandOptions(options map[string]any) (changes []string) {
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if value := options[name]; value != "" && value != false {
			changes = append(changes, audit.Set(name, audit.Text(value)))
		}
	}
	return changes
}

// describeCommand describes a command in AlterReplicaLogDirs. It is nil if it is invalid, or was
// denied and so not decoded.
func (d *Dispatcher) describeCommand(c *extension.ScrubberCommand) auditedCommand {
	broker := audit.Resource{Kind: audit.Broker, Name: strconv.Itoa(int(d.cfg.BrokerID))}
	switch {
	case c == nil:
		return auditedCommand{"MirrorOrStorageCommand", clusterResource, nil}
	case c.Mirror != nil:
		return d.describeMirrorCommand(c.Mirror)
	case c.Scrub != nil:
		options := map[string]any{"id": c.Scrub.ID, "topic": c.Scrub.Topic}
		if c.Scrub.Partition != nil {
			options["partition"] = *c.Scrub.Partition
		}
		return auditedCommand{"StartScrub", broker, commandOptions(options)}
	case c.Cancel != "":
		return auditedCommand{"CancelScrub", broker, commandOptions(map[string]any{"id": c.Cancel})}
	case c.Skip != nil:
		s := c.Skip
		return auditedCommand{"SkipDamage", topicResource(s.Topic), commandOptions(map[string]any{"partition": s.Partition, "from": s.From, "to": s.To, "force": s.Force})}
	case c.ClearLosses != nil:
		return auditedCommand{"ClearLosses", topicResource(c.ClearLosses.Topic), nil}
	case c.DeleteUnreferenced != nil:
		u := c.DeleteUnreferenced
		return auditedCommand{"DeleteUnreferenced", broker, commandOptions(map[string]any{"kind": u.Kind, "name": u.Name, "bytes": u.Bytes, "force": u.Force})}
	}
	return auditedCommand{}
}

func describeUndeleteCommand(c *undelete.Command) auditedCommand {
	if c == nil {
		return auditedCommand{"DeletedTopicsCommand", clusterResource, nil}
	}
	operation := "UndeleteTopic"
	switch c.Verb {
	case undelete.List:
		return auditedCommand{}
	case undelete.Purge:
		operation = "PurgeTopic"
	}
	return auditedCommand{operation, topicResource(c.Topic),
		commandOptions(map[string]any{"topic.id": c.TopicID, "as": c.As, "accept.loss": c.AcceptLoss, "open.transactions": c.OpenTransactions,
			"wider.access": c.WiderAccess})}
}

func (d *Dispatcher) describeMirrorCommand(c *mirrorstate.Command) auditedCommand {
	if c.DryRun {
		return auditedCommand{}
	}
	changes := append([]string{audit.Set("command", audit.Text(c.Verb))},
		commandOptions(map[string]any{"topics": strings.Join(c.Topics, ","), "accept.loss": c.AcceptLoss})...)
	if c.Definition != nil || c.Verb == mirrorstate.Delete {
		var old *mirrorstate.Definition
		if d.deps.Mirrors != nil && c.Verb != mirrorstate.Create {
			old = d.deps.Mirrors.Definition(c.Name)
		}
		changes = append(changes, audit.Diff(mirrorValues(old), mirrorValues(c.Definition), func(key, value string) audit.Value {
			if strings.HasPrefix(key, mirrorPropertyPrefix) {
				return audit.Hidden
			}
			return audit.Text(value)
		})...)
	}
	return auditedCommand{"AlterMirror", audit.Resource{Kind: mirrorKind, Name: c.Name}, changes}
}

const mirrorKind = "mirror"

// mirrorPropertyPrefix marks the source's properties, which hold its credentials.
const mirrorPropertyPrefix = "property."

func mirrorValues(m *mirrorstate.Definition) map[string]string {
	if m == nil {
		return nil
	}
	values := map[string]string{
		"bootstrap.servers": strings.Join(m.Source.BootstrapServers, ","),
		"topics.include":    strings.Join(m.Topics.Include, ","), "topics.exclude": strings.Join(m.Topics.Exclude, ","),
		"groups.include": strings.Join(m.Groups.Include, ","), "groups.exclude": strings.Join(m.Groups.Exclude, ","),
		"acls": fmt.Sprint(m.ACLs), "failback": fmt.Sprint(m.Failback),
		"rate": fmt.Sprint(m.Rate), "replication.factor": fmt.Sprint(m.ReplicationFactor),
	}
	maps.DeleteFunc(values, func(_, value string) bool { return value == "" || value == "0" || value == "false" })
	if b := m.Source.Backup; b != nil {
		values["backup"], values["restore.point"] = b.Location, b.Point
		for from, to := range b.Renames {
			values["rename."+from] = to
		}
	}
	for key, value := range m.Source.Properties {
		values[mirrorPropertyPrefix+key] = value
	}
	return values
}
