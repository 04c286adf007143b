package records

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/decode"
	"barnabas/tools/decode/schemas"
	"barnabas/tools/input/clusterfile"
	"barnabas/tools/input/pasted"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/native/internal/recordrow"
)

// recordPrinter filters, decodes and prints the records of consume.
type recordPrinter struct {
	*command.Call
	out                      io.Writer
	output                   string                 // of -o, or "" with -f
	pieces                   []recordrow.FormatPart // of -f
	keyPattern, valuePattern *regexp.Regexp
	headers                  []kgo.RecordHeader
	printed                  bool // a record has passed the filters

	decoder                decode.Decoder
	decodeKey, decodeValue bool
	last                   *kgo.Record // the record that key and value belong to
	key, value             decode.Result
	warned                 bool
	undecoded              error // the first failure
}

// decodedRow has the fields of the console's decoded download.
type decodedRow struct {
	recordrow.Row
	KeyDecoded   any    `json:"key_decoded,omitempty"`
	ValueDecoded any    `json:"value_decoded,omitempty"`
	KeyWarning   string `json:"key_warning,omitempty"`
	ValueWarning string `json:"value_warning,omitempty"`
}

func newRecordPrinter(c *command.Call, out io.Writer) (p *recordPrinter, err error) {
	p = &recordPrinter{Call: c, out: out}
	for option, pattern := range map[string]**regexp.Regexp{"grep-key": &p.keyPattern, "grep-value": &p.valuePattern} {
		if !c.IsSet(option) {
			continue
		}
		if *pattern, err = regexp.Compile(c.String(option)); err != nil {
			return nil, command.UsageErrorf("--%s: %v", option, err)
		}
	}
	for _, text := range c.Values("header") {
		name, value, ok := strings.Cut(text, "=")
		if !ok {
			return nil, command.UsageErrorf("--header %s is not of the form NAME=VALUE", text)
		}
		p.headers = append(p.headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	if !c.IsSet("format") {
		p.output = strings.TrimSuffix(c.String("output"), "-rows") // JSON is always one row per line
	} else if p.pieces, err = recordrow.ReadFormat(c.String("format")); err != nil {
		return nil, err
	}
	return p, p.readDecoder()
}

// readDecoder turns decoding on only by a flag, not by a context's registry: `barnabas produce`
// refuses the decoded fields.
func (p *recordPrinter) readDecoder() error {
	both := p.IsSet("schema-registry")
	p.decodeKey, p.decodeValue = both || p.IsSet("key-as"), both || p.IsSet("value-as")
	if !p.decodeKey && !p.decodeValue {
		return nil
	}
	registry, err := p.registry()
	if err != nil {
		return err
	}
	if p.decoder, err = decode.New(registry, p.String("key-as"), p.String("value-as")); err != nil {
		return command.UsageErrorf("--key-as and --value-as: %v", err)
	}
	if registry == nil && (p.decoder.KeyAs == "schema" || p.decoder.ValueAs == "schema") {
		return command.UsageErrorf("decoding by a schema needs --schema-registry, or a --context that has a schema-registry")
	}
	return nil
}

// registry returns nil if none is configured. A context's credentials go only to its own registry.
func (p *recordPrinter) registry() (*schemas.Registry, error) {
	if address := p.String("schema-registry"); p.IsSet("schema-registry") {
		if err := clusterfile.CheckRegistryURL(address); err != nil {
			return nil, command.UsageErrorf("--schema-registry: %v", err)
		}
		return schemas.New(schemas.Config{URL: address}), nil
	}
	if p.String("context") == "" {
		return nil, nil
	}
	c, err := clusterfile.Find(p.String("clusters-file"), p.String("context"))
	if err != nil || c.SchemaRegistry.URL == "" {
		return nil, err
	}
	access, err := c.SchemaRegistry.Access()
	if err != nil {
		return nil, fmt.Errorf("schema-registry: %w", err)
	}
	return schemas.New(schemas.Config(access)), nil
}

// decode sets key and value, and reports the first problem.
func (p *recordPrinter) decode(r *kgo.Record) {
	if r == p.last {
		return
	}
	p.last = r
	if p.decodeKey {
		p.key = p.decoder.Key(p.Ctx, r)
	}
	if p.decodeValue {
		p.value = p.decoder.Value(p.Ctx, r)
	}
	if problem := cmp.Or(p.key.Problem(), p.value.Problem()); problem != "" && !p.warned {
		p.warned = true
		p.Note("Warning: record %d:%d: %s. Use -o json to see the warning of each record.", r.Partition, r.Offset, problem)
	}
	if err := cmp.Or(p.key.Err, p.value.Err); err != nil && p.undecoded == nil {
		// Not wrapped: a network error would be taken for one of the brokers.
		p.undecoded = fmt.Errorf("not all records were decoded; the first is %d:%d: %v", r.Partition, r.Offset, err)
	}
}

func (p *recordPrinter) wanted(r *kgo.Record) bool {
	lacks := func(want kgo.RecordHeader) bool {
		return !slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == want.Key && string(h.Value) == string(want.Value) })
	}
	if r.Attrs.IsControl() || slices.ContainsFunc(p.headers, lacks) {
		return false
	}
	if p.keyPattern == nil && p.valuePattern == nil {
		return true
	}
	p.decode(r)
	matches := func(pattern *regexp.Regexp, raw []byte, v decode.Result) bool {
		return pattern == nil || v.Matches(raw, pattern.Match)
	}
	return matches(p.keyPattern, r.Key, p.key) && matches(p.valuePattern, r.Value, p.value)
}

// noteQuotedFilters points out pasted quotes if nothing matched. They are not removed, since they
// may be meant.
func (p *recordPrinter) noteQuotedFilters() {
	if p.printed {
		return
	}
	check := func(option, text string) {
		if pasted.InCurlyQuotes(text) {
			p.Note("Note: no record matched, and the curly quotes of --%s %s are part of the filter. If they were pasted, type ' in their place.", option, text)
		}
	}
	check("grep-key", p.String("grep-key"))
	check("grep-value", p.String("grep-value"))
	for _, text := range p.Values("header") {
		check("header", text)
	}
}

func (p *recordPrinter) print(r *kgo.Record) error {
	p.printed = true
	p.decode(r)
	if p.output == "yaml" {
		fmt.Fprintln(p.out, "---")
	}
	if p.output == "yaml" || p.output == "json" {
		return output.Render(p.out, p.output, &decodedRow{*recordrow.Of(r), p.key.JSONValue(), p.value.JSONValue(), p.key.Problem(), p.value.Problem()}, true)
	}
	text := *r
	if p.key.Format != "" {
		text.Key = p.key.Text
	}
	if p.value.Format != "" {
		text.Value = p.value.Text
	}
	if p.output != "" {
		return output.Render(p.out, p.output, recordrow.Of(&text), true)
	}
	for _, piece := range p.pieces {
		piece(p.out, &text)
	}
	return nil
}
