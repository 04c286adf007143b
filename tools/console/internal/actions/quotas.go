package actions

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"barnabas/tools/console/internal/core"
	"barnabas/tools/console/internal/pages"
	"barnabas/tools/diagnose/warning"
	"barnabas/tools/input/units"
	"barnabas/zkstate/admin"
)

// An empty value removes a quota only in the form of an existing entity, which shows the values.
func quotaFields(_ context.Context, _ *core.Console, in url.Values) (fields []core.Field, _ error) {
	existing, empty := in.Get("existing") != "", "; empty for no change"
	if existing {
		fields, empty = []core.Field{{Name: "existing", Value: "1", Kind: "hidden"}}, "; empty for no quota"
	}
	for _, p := range pages.QuotaParts {
		switch {
		case !existing:
			fields = append(fields, core.Field{Name: p.Name, Label: p.Label, Value: in.Get(p.Name), Kind: "text", Help: pages.DefaultEntity + " for all without a quota of their own; empty for any"})
		case in.Get(p.Name) != "":
			fields = append(fields, core.Fixed(p.Name, p.Label, in.Get(p.Name)))
		}
	}
	for _, k := range pages.QuotaKeys {
		fields = append(fields, core.Field{Name: k.Name, Label: k.Name, Value: in.Get(k.Name), Kind: "text", Help: k.Help + empty})
	}
	return fields, nil
}

type quotaChange struct {
	editor core.Cluster
	entity admin.QuotaEntity
	now    map[string]float64
	ops    []admin.QuotaOp
}

func readQuotas(ctx context.Context, c *core.Console, in url.Values) (q quotaChange, err error) {
	for _, p := range pages.QuotaParts {
		switch name := in.Get(p.Name); name {
		case "":
		case pages.DefaultEntity:
			q.entity = append(q.entity, admin.EntityPart{Type: p.Name})
		default:
			q.entity = append(q.entity, admin.EntityPart{Type: p.Name, Name: &name})
		}
	}
	if len(q.entity) == 0 || len(q.entity) > 1 && in.Get(admin.IPPart) != "" {
		return q, errors.New("enter a user, a client id or both, or else an IP address")
	}
	q.editor = c.Cluster
	if q.now, err = q.editor.QuotasOf(ctx, q.entity); err != nil {
		return q, err
	}
	for _, k := range pages.QuotaKeys {
		text := in.Get(k.Name)
		was, set := q.now[k.Name]
		value, err := units.Quota(k.Name, text)
		switch {
		case text == "" && set && in.Get("existing") != "":
			q.ops = append(q.ops, admin.QuotaOp{Key: k.Name, Remove: true})
		case text == "":
		case err != nil:
			return q, err
		case value <= 0:
			return q, fmt.Errorf("%s: %.80q is not a positive number", k.Name, text)
		case !set || value != was:
			q.ops = append(q.ops, admin.QuotaOp{Key: k.Name, Value: value})
		}
	}
	if len(q.ops) == 0 {
		return q, errors.New("no quota would change")
	}
	return q, nil
}

func previewQuotas(ctx context.Context, c *core.Console, in url.Values) (*core.Preview, error) {
	q, err := readQuotas(ctx, c, in)
	if err != nil {
		return nil, err
	}
	if err := q.editor.AlterQuotas(ctx, q.entity, q.ops, true); err != nil {
		return nil, err
	}
	p := &core.Preview{Sentence: "The quotas of " + pages.QuotaEntityText(q.entity) + " would change.", Heading: []string{"Quota", "Current", "New"}}
	var set, remove, own []string
	for _, op := range q.ops {
		from, to := "none", "none"
		if was, there := q.now[op.Key]; there {
			from = pages.QuotaText(was)
		}
		if op.Remove {
			remove = append(remove, op.Key)
		} else {
			to = pages.QuotaText(op.Value)
			set = append(set, op.Key+"="+to)
		}
		p.Rows = append(p.Rows, []string{op.Key, from, to})
	}
	p.Warnings = warning.Quotas(q.entity, q.ops).Texts()
	kafka := []string{"kafka-configs.sh", "--alter"}
	for _, part := range pages.QuotaParts {
		switch name := in.Get(part.Name); name {
		case "":
		case pages.DefaultEntity:
			own, kafka = append(own, part.Own+"-default"), append(kafka, "--entity-type", part.Kafka, "--entity-default")
		default:
			own, kafka = append(own, part.Own, name), append(kafka, "--entity-type", part.Kafka, "--entity-name", name)
		}
	}
	var lines []string // barnabas sets and removes with two commands
	for _, step := range []struct {
		verb, option string
		items        []string
	}{{"set", "--add-config", set}, {"unset", "--delete-config", remove}} {
		if len(step.items) > 0 {
			kafka = append(kafka, step.option, strings.Join(step.items, ","))
			both := c.Commands(append(append([]string{"quota", step.verb}, step.items...), own...), kafka)
			lines, p.Commands = append(lines, both[0]), both
		}
	}
	p.Commands[0] = strings.Join(lines, " && ")
	return p, nil
}

func QuotaAction() core.Action {
	return core.Action{Path: "/do/quota", Title: "Set quotas", Back: toAccess, Fields: quotaFields, Preview: previewQuotas,
		Exact: exactIfExisting(admin.UserPart, admin.ClientIDPart),
		Do: func(ctx context.Context, c *core.Console, in url.Values) (string, error) {
			q, err := readQuotas(ctx, c, in)
			if err != nil {
				return "", err
			}
			var changes []string
			for _, op := range q.ops {
				text := op.Key + "=" + pages.QuotaText(op.Value)
				if op.Remove {
					text = op.Key + " removed"
				}
				changes = append(changes, text)
			}
			return "quotas of " + pages.QuotaEntityText(q.entity) + ": " + strings.Join(changes, ", "), q.editor.AlterQuotas(ctx, q.entity, q.ops, false)
		},
	}
}
