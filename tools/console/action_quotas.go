package console

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/url"
	"strconv"
	"strings"

	"barnabas/admin"
)

// quotaEditor is what editing quotas needs beyond Cluster.
type quotaEditor interface {
	QuotasOf(ctx context.Context, entity admin.QuotaEntity) (map[string]float64, error)
	AlterQuotas(ctx context.Context, entity admin.QuotaEntity, ops []admin.QuotaOp, validateOnly bool) error
}

// defaultEntity stands for the default user, client id or IP address in the form.
const defaultEntity = "<default>"

var quotaParts = []struct{ name, label, own, kafka string }{
	{admin.UserPart, "User", "--user", "users"},
	{admin.ClientIDPart, "Client id", "--client", "clients"},
	{admin.IPPart, "IP address", "--ip", "ips"},
}

// Below low, a quota all but stops its clients.
var quotaKeys = []struct {
	name, help string
	low        float64
}{
	{"producer_byte_rate", "bytes per second, on each broker", 10_000},
	{"consumer_byte_rate", "bytes per second, on each broker", 10_000},
	{"request_percentage", "percent of one thread's time", 1},
	{"controller_mutation_rate", "partitions created or deleted per second", 0},
	{"connection_creation_rate", "connections per second; only for an IP address", 1},
}

func quotaText(value float64) string { return strconv.FormatFloat(value, 'f', -1, 64) }

// quotaLink is the form for an entity's existing quotas, or "" if the form cannot name the entity.
func quotaLink(of admin.QuotaDescription) string {
	values := []any{"existing", "1"}
	for _, p := range of.Entity {
		name := defaultEntity
		if p.Name != nil {
			if name = *p.Name; name == "" || name == defaultEntity {
				return ""
			}
		}
		values = append(values, p.Type, name)
	}
	for _, v := range of.Values {
		values = append(values, v.Key, quotaText(v.Value))
	}
	return link("/do/quota", values...)
}

// An empty value removes a quota only in the form of an existing entity, which shows the values.
func quotaFields(_ context.Context, _ *Console, in url.Values) (fields []field, _ error) {
	existing, empty := in.Get("existing") != "", "; empty for no change"
	if existing {
		fields, empty = []field{{Name: "existing", Value: "1", Kind: "hidden"}}, "; empty for no quota"
	}
	for _, p := range quotaParts {
		switch {
		case !existing:
			fields = append(fields, field{Name: p.name, Label: p.label, Value: in.Get(p.name), Kind: "text", Help: defaultEntity + " for all without a quota of their own; empty for any"})
		case in.Get(p.name) != "":
			fields = append(fields, fixed(p.name, p.label, in.Get(p.name)))
		}
	}
	for _, k := range quotaKeys {
		fields = append(fields, field{Name: k.name, Label: k.name, Value: in.Get(k.name), Kind: "text", Help: k.help + empty})
	}
	return fields, nil
}

type quotaChange struct {
	editor quotaEditor
	entity admin.QuotaEntity
	now    map[string]float64
	ops    []admin.QuotaOp
}

func readQuotas(ctx context.Context, c *Console, in url.Values) (q quotaChange, err error) {
	for _, p := range quotaParts {
		switch name := in.Get(p.name); name {
		case "":
		case defaultEntity:
			q.entity = append(q.entity, admin.EntityPart{Type: p.name})
		default:
			q.entity = append(q.entity, admin.EntityPart{Type: p.name, Name: &name})
		}
	}
	if len(q.entity) == 0 || len(q.entity) > 1 && in.Get(admin.IPPart) != "" {
		return q, errors.New("enter a user, a client id or both, or else an IP address")
	}
	if q.editor, err = clusterAs[quotaEditor](c); err != nil {
		return q, err
	}
	if q.now, err = q.editor.QuotasOf(ctx, q.entity); err != nil {
		return q, err
	}
	for _, k := range quotaKeys {
		text := strings.TrimSpace(in.Get(k.name))
		was, set := q.now[k.name]
		value, err := strconv.ParseFloat(text, 64)
		switch {
		case text == "" && set && in.Get("existing") != "":
			q.ops = append(q.ops, admin.QuotaOp{Key: k.name, Remove: true})
		case text == "":
		case err != nil || math.IsNaN(value) || math.IsInf(value, 0) || value <= 0:
			return q, fmt.Errorf("%s: %.80q is not a positive number", k.name, text)
		case !set || value != was:
			q.ops = append(q.ops, admin.QuotaOp{Key: k.name, Value: value})
		}
	}
	if len(q.ops) == 0 {
		return q, errors.New("no quota would change")
	}
	return q, nil
}

func previewQuotas(ctx context.Context, c *Console, in url.Values) (*preview, error) {
	q, err := readQuotas(ctx, c, in)
	if err != nil {
		return nil, err
	}
	if err := q.editor.AlterQuotas(ctx, q.entity, q.ops, true); err != nil {
		return nil, err
	}
	p := &preview{Sentence: "The quotas of " + quotaWho(q.entity) + " would change.", Heading: []string{"Quota", "Current", "New"}}
	var set, remove, own []string
	for _, op := range q.ops {
		from, to := "none", "none"
		if was, there := q.now[op.Key]; there {
			from = quotaText(was)
		}
		if op.Remove {
			remove = append(remove, op.Key)
		} else {
			to = quotaText(op.Value)
			set = append(set, op.Key+"="+to)
		}
		p.Rows = append(p.Rows, []string{op.Key, from, to})
		for _, k := range quotaKeys {
			if k.name == op.Key && !op.Remove && op.Value < k.low {
				p.Warnings = append(p.Warnings, fmt.Sprintf("%s=%s (%s) all but blocks the clients that it applies to.", k.name, to, k.help))
			}
		}
	}
	kafka := []string{"kafka-configs.sh", "--alter"}
	for _, part := range quotaParts {
		switch name := in.Get(part.name); name {
		case "":
		case defaultEntity:
			own, kafka = append(own, part.own+"-default"), append(kafka, "--entity-type", part.kafka, "--entity-default")
			p.Warnings = append(p.Warnings, "A default applies to every "+part.name+" without a quota of its own, also to this console's.")
		default:
			own, kafka = append(own, part.own, name), append(kafka, "--entity-type", part.kafka, "--entity-name", name)
		}
	}
	var lines []string // barnabas sets and removes with two commands
	for _, step := range []struct {
		verb, option string
		items        []string
	}{{"set", "--add-config", set}, {"unset", "--delete-config", remove}} {
		if len(step.items) > 0 {
			kafka = append(kafka, step.option, strings.Join(step.items, ","))
			both := c.commands(append(append([]string{"quota", step.verb}, step.items...), own...), kafka)
			lines, p.Commands = append(lines, both[0]), both
		}
	}
	p.Commands[0] = strings.Join(lines, " && ")
	return p, nil
}

func quotaAction() action {
	return action{path: "/do/quota", title: "Set quotas", back: toAccess, fields: quotaFields, preview: previewQuotas,
		do: func(ctx context.Context, c *Console, in url.Values) (string, error) {
			q, err := readQuotas(ctx, c, in)
			if err != nil {
				return "", err
			}
			var changes []string
			for _, op := range q.ops {
				text := op.Key + "=" + quotaText(op.Value)
				if op.Remove {
					text = op.Key + " removed"
				}
				changes = append(changes, text)
			}
			return "quotas of " + quotaWho(q.entity) + ": " + strings.Join(changes, ", "), q.editor.AlterQuotas(ctx, q.entity, q.ops, false)
		},
	}
}
