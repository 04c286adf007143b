package native

import (
	"cmp"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"barnabas/admin"
	"barnabas/admin/cluster"
	"barnabas/internal/base/units"
	"barnabas/internal/diagnose/warning"
	"barnabas/internal/documents"
)

func quotaCommand() *cli.Command {
	return parent("quota", "list, set and unset quotas of users, clients and IP addresses", quotaList(), quotaSet(), quotaUnset())
}

type quotasDocument struct {
	Version int          `json:"version"`
	Quotas  []quotaEntry `json:"quotas"`
}

// quotaEntry has the quotas of one entity. User, client and ip are null if they are not part of it.
// A default entity has the name "default"; Defaults distinguishes it from a user or client of that
// name.
type quotaEntry struct {
	User     *string            `json:"user"`
	Client   *string            `json:"client"`
	IP       *string            `json:"ip"`
	Quotas   map[string]float64 `json:"quotas"`
	Defaults []string           `json:"defaults"` // which of the three are default entities
}

func (d *quotasDocument) show(w io.Writer) {
	rows := [][]string{{"USER", "CLIENT", "IP", "QUOTA", "VALUE"}}
	for _, e := range d.Quotas {
		for _, key := range slices.Sorted(maps.Keys(e.Quotas)) {
			rows = append(rows, []string{textOrDash(e.User), textOrDash(e.Client), textOrDash(e.IP), key, quotaNumber(e.Quotas[key]) + quotaUnit(key, e.Quotas[key])})
		}
	}
	columns(w, rows)
}

func quotaNumber(n float64) string { return strconv.FormatFloat(n, 'f', -1, 64) }

// quotaUnit describes a quota's value with its unit, for tables.
func quotaUnit(key string, n float64) string {
	switch {
	case strings.HasSuffix(key, "_byte_rate"):
		return " (" + cluster.ByteCount(int64(n)) + "/s)"
	case key == "request_percentage":
		return " %"
	case strings.HasSuffix(key, "_rate"):
		return " /s"
	}
	return ""
}

func quotaEntryOf(q admin.QuotaDescription) quotaEntry {
	e := quotaEntry{Quotas: map[string]float64{}, Defaults: []string{}}
	for _, p := range q.Entity {
		name := p.Name
		if name == nil {
			name = newText("%s", defaultEntity)
		}
		switch p.Type {
		case admin.UserPart:
			e.User = name
		case admin.ClientIDPart:
			e.Client = name
		case admin.IPPart:
			e.IP = name
		}
		if p.Name == nil {
			e.Defaults = append(e.Defaults, quotaWords[p.Type])
		}
	}
	for _, v := range q.Values {
		e.Quotas[v.Key] = v.Value
	}
	return e
}

// quotaWords are the native commands' names for the entity types.
var quotaWords = map[string]string{admin.UserPart: "user", admin.ClientIDPart: "client", admin.IPPart: "ip"}

// quotaParts are the entity types in request order.
var quotaParts = []string{admin.UserPart, admin.ClientIDPart, admin.IPPart}

func quotasOf(found []admin.QuotaDescription) *quotasDocument {
	d := &quotasDocument{documents.Version, []quotaEntry{}}
	for _, q := range found {
		if len(q.Values) > 0 {
			d.Quotas = append(d.Quotas, quotaEntryOf(q))
		}
	}
	slices.SortFunc(d.Quotas, func(a, b quotaEntry) int {
		return cmp.Or(cmp.Compare(textOrDash(a.User), textOrDash(b.User)), cmp.Compare(textOrDash(a.Client), textOrDash(b.Client)), cmp.Compare(textOrDash(a.IP), textOrDash(b.IP)))
	})
	return d
}

// entityFlags select a quota's entity.
func entityFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "user", Usage: "the user `NAME`"},
		&cli.StringFlag{Name: "client", Usage: "the client `ID`; with --user, only for that user"},
		&cli.StringFlag{Name: "ip", Usage: "the client IP `ADDRESS`"},
		&cli.BoolFlag{Name: "user-default", Usage: "the default quota for users"},
		&cli.BoolFlag{Name: "client-default", Usage: "the default quota for clients"},
		&cli.BoolFlag{Name: "ip-default", Usage: "the default quota for IP addresses"},
	}
}

// quotaEntityFromFlags returns the entity that the flags select.
func (c *call) quotaEntityFromFlags() (admin.QuotaEntity, error) {
	var entity admin.QuotaEntity
	for _, kind := range quotaParts {
		word := quotaWords[kind]
		named, everyone := c.IsSet(word), c.Bool(word+"-default")
		switch {
		case named && everyone:
			return nil, wrongUsage("--%s cannot be combined with --%[1]s-default", word)
		case named && c.String(word) == "":
			return nil, wrongUsage("--%s needs a name; use --%[1]s-default for the default quota", word)
		case named:
			name := c.String(word)
			entity = append(entity, admin.EntityPart{Type: kind, Name: &name})
		case everyone:
			entity = append(entity, admin.EntityPart{Type: kind})
		}
	}
	if len(entity) > 1 && entity[len(entity)-1].Type == admin.IPPart {
		return nil, wrongUsage("an IP quota cannot be combined with a user or client")
	}
	return entity, nil
}

// entityText formats an entity for display.
func entityText(entity admin.QuotaEntity) string {
	var parts []string
	for _, p := range entity {
		name := defaultEntity
		if p.Name != nil {
			name = strconv.Quote(*p.Name)
		}
		parts = append(parts, quotaWords[p.Type]+" "+name)
	}
	return strings.Join(parts, ", ")
}

var quotaNames = []string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate", "connection_creation_rate"}

const quotaKeys = "producer_byte_rate, consumer_byte_rate (bytes per second per broker), request_percentage (of one thread's " +
	"time) and controller_mutation_rate (partitions created or deleted per second); IP addresses have connection_creation_rate"

func quotaList() *cli.Command {
	return command{
		name: "list", usage: "list quotas", watchable: true,
		help: `Lists all quotas, or those of the entity in the flags. --user alice alone includes the quotas of alice's clients.

Quotas are ` + quotaKeys + `.

Fields: quotas (user, client, ip, quotas, defaults). user, client and ip are null unless they are part of the entity; defaults lists the parts that are default entities.

    barnabas quota list
    barnabas quota list --user alice -o json`,
		flags: entityFlags(),
		run: func(c *call) (document, error) {
			entity, err := c.quotaEntityFromFlags()
			if err != nil {
				return nil, err
			}
			var filters []admin.QuotaFilter
			for _, p := range entity {
				f := admin.QuotaFilter{Type: p.Type, Match: admin.MatchDefault, Name: p.Name}
				if p.Name != nil {
					f.Match = admin.MatchExact
				}
				filters = append(filters, f)
			}
			found, err := c.cluster.Quotas(c.ctx, false, filters...)
			if err != nil {
				return nil, err
			}
			return quotasOf(found), nil
		},
	}.build()
}

func quotaSet() *cli.Command {
	return command{
		name: "set", usage: "set quotas of a user, a client, both, or an IP address", arguments: "QUOTA=VALUE...", minArgs: 1, maxArgs: -1, alters: true, warns: true,
		help: `Sets quotas; if one is invalid, none is set. Quotas are ` + quotaKeys + `. Byte rates may be written as 10MB/s or 50MiB. With --dry-run the brokers only validate the change.

` + changeFields + `

    barnabas quota set producer_byte_rate=10MB/s consumer_byte_rate=20MB/s --user alice
    barnabas quota set request_percentage=50 --user alice --client batch
    barnabas quota set connection_creation_rate=20 --ip-default --dry-run`,
		flags: entityFlags(),
		run: func(c *call) (document, error) {
			given, err := parseConfigs(c.Args().Slice())
			if err != nil {
				return nil, err
			}
			ops, err := quotaOps(given)
			if err != nil {
				return nil, err
			}
			return c.changeQuotas(ops)
		},
	}.build()
}

// quotaOps reads the values of quotas to set.
func quotaOps(given []cluster.Setting) (ops []admin.QuotaOp, _ error) {
	for _, s := range given {
		value, err := units.Quota(s.Name, s.Value)
		if err != nil {
			return nil, wrongUsage("%v", err)
		}
		ops = append(ops, admin.QuotaOp{Key: s.Name, Value: value})
	}
	return ops, nil
}

func quotaUnset() *cli.Command {
	return command{
		name: "unset", usage: "remove quotas", arguments: "[QUOTA...]", minArgs: 0, maxArgs: -1, alters: true,
		help: `Removes the named quotas, or with --all every quota of the entity. The default quotas then apply.

` + changeFields + `

    barnabas quota unset producer_byte_rate --user alice
    barnabas quota unset --all --user alice --client batch`,
		flags: append(entityFlags(), &cli.BoolFlag{Name: "all", Usage: "remove all quotas of the entity"}),
		run: func(c *call) (document, error) {
			if c.Bool("all") == (c.NArg() > 0) {
				return nil, wrongUsage("either quota names or --all is required")
			}
			var ops []admin.QuotaOp
			for _, key := range c.Args().Slice() {
				ops = append(ops, admin.QuotaOp{Key: key, Remove: true})
			}
			return c.changeQuotas(ops)
		},
	}.build()
}

// changeQuotas applies ops, or removes all of the entity's quotas if there are none.
func (c *call) changeQuotas(ops []admin.QuotaOp) (document, error) {
	entity, err := c.quotaEntityFromFlags()
	if err != nil {
		return nil, err
	}
	if len(entity) == 0 {
		return nil, wrongUsage("an entity is required: --user, --client, --ip or one of their -default flags")
	}
	now, err := c.cluster.QuotasOf(c.ctx, entity)
	if err != nil {
		return nil, err
	}
	if len(ops) == 0 {
		for _, key := range slices.Sorted(maps.Keys(now)) {
			ops = append(ops, admin.QuotaOp{Key: key, Remove: true})
		}
	}
	for _, op := range ops {
		if _, set := now[op.Key]; op.Remove && !set {
			return nil, &cluster.NotFoundError{Kind: "quota", Name: op.Key + " of " + entityText(entity)}
		}
	}
	return c.validated(entityText(entity), func(d *changes) (err error) {
		if len(ops) > 0 {
			err = c.alterQuotas(entity, ops, d.DryRun)
		}
		for _, op := range ops {
			one := change{Kind: "quota", Name: entityText(entity), Action: "set", What: op.Key}
			if before, set := now[op.Key]; set {
				one.From = newText("%s", quotaNumber(before))
			}
			if op.Remove {
				one.Action = "remove"
			} else {
				one.To = newText("%s", quotaNumber(op.Value))
			}
			_ = d.result(one, err)
		}
		return exitOfFirst([]error{err})
	})
}

// alterQuotas is a step of validated.
func (c *call) alterQuotas(entity admin.QuotaEntity, ops []admin.QuotaOp, dry bool) error {
	c.warnings = warning.Quotas(entity, ops)
	return c.cluster.AlterQuotas(c.ctx, entity, ops, dry)
}
