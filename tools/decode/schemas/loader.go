package schemas

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"barnabas/internal/base/phrase"
)

const maxContexts = 20

var errNoSchema = errors.New("the schema registry's response contains no schema")

// document is the registry's response for a schema ID, and for a version of a subject.
type document struct {
	Schema     string      `json:"schema"`
	Type       string      `json:"schemaType"` // absent for Avro
	Subject    string      `json:"subject"`    // older registries omit it for an ID
	References []reference `json:"references"`
	Rules      struct {
		Domain   []rule `json:"domainRules"`
		Encoding []rule `json:"encodingRules"`
	} `json:"ruleSet"`
}

type reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

type rule struct {
	Kind     string `json:"kind"`
	Type     string `json:"type"`
	Mode     string `json:"mode"`
	Disabled bool   `json:"disabled"`
}

// source is a referenced schema's text, with the name that it is imported by.
type source struct{ name, text string }

// loader fetches one schema and its references.
type loader struct {
	*Registry
	left        int             // bytes
	seen        map[string]bool // names of references
	sources     []source        // each after its own references
	unreachable bool
}

func (l *loader) load(ctx context.Context, ref Ref) (*Schema, error) {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	doc, err := l.root(ctx, ref)
	if err != nil {
		return nil, err
	}
	s := &Schema{Ref: ref, Text: doc.Schema}
	switch kind := cmp.Or(doc.Type, "AVRO"); kind {
	case "JSON": // the payload is JSON already, so references are not needed
		s.Type, s.decode = "JSON Schema", decodeJSON
	case "AVRO":
		if s.Type, err = "Avro", l.follow(ctx, doc); err == nil {
			s.decode, err = avroDecoder(doc.Schema, l.sources)
		}
	case "PROTOBUF":
		if s.Type, err = "Protobuf", l.follow(ctx, doc); err == nil {
			s.decode, err = protobufDecoder(ctx, doc.Schema, l.sources)
		}
	default:
		err = fmt.Errorf("the schema type %.40q is not supported", kind)
	}
	if err != nil {
		return nil, err
	}
	for _, r := range slices.Concat(doc.Rules.Domain, doc.Rules.Encoding) {
		if r.Kind == "TRANSFORM" && r.Mode != "WRITE" && !r.Disabled {
			s.warnings = append(s.warnings, fmt.Sprintf("consumers apply the schema's %.40s rule, and the console does not", r.Type))
			break
		}
	}
	if warning := l.checkContexts(ctx, ref, doc); warning != "" {
		s.warnings = append(s.warnings, warning)
	}
	if l.unreachable {
		return nil, errors.New("the schema registry is unreachable")
	}
	return s, nil
}

// root fetches the schema itself. Like a deserializer, it names the subject, so that the registry
// looks for the ID in the context that has this subject.
func (l *loader) root(ctx context.Context, ref Ref) (document, error) {
	if ref.ID == 0 {
		return l.document(ctx, "/schemas/guids/"+ref.String())
	}
	path, query := "/schemas/ids/"+ref.String(), ""
	if ref.Subject != "" {
		query = "?subject=" + url.QueryEscape(ref.Subject)
	}
	doc, err := l.document(ctx, path+query)
	if err != nil && query != "" && !l.unreachable {
		// Some registries refuse an ID of another subject, as with RecordNameStrategy.
		query = ""
		doc, err = l.document(ctx, path)
	}
	if err == nil && doc.Subject == "" && len(doc.References) > 0 {
		// References are relative to the schema's context. A registry without this request has
		// none.
		var versions []reference
		if err := l.get(ctx, path+"/versions"+query, &versions); l.unreachable {
			return doc, err
		} else if len(versions) > 0 {
			doc.Subject = versions[0].Subject
		}
	}
	return doc, err
}

// splitSubject splits ":.context:name". The prefix of the default context is "".
func splitSubject(subject string) (prefix, name string) {
	if rest, qualified := strings.CutPrefix(subject, ":."); qualified {
		if within, name, ok := strings.Cut(rest, ":"); ok && within != "" {
			return ":." + within + ":", name
		} else if ok {
			return "", name
		}
	}
	return "", subject
}

// checkContexts warns if the subject did not identify the context, and the ID has another meaning
// in another one.
func (l *loader) checkContexts(ctx context.Context, ref Ref, doc document) string {
	const remedy = ": name the context in the registry's URL"
	own, name := splitSubject(doc.Subject)
	if ref.ID == 0 || name == "" || name == ref.Subject || strings.Contains(l.cfg.URL, "/contexts/") {
		return ""
	}
	var contexts []string
	if l.get(ctx, "/contexts", &contexts) != nil {
		return "" // a registry without contexts
	}
	if len(contexts) > maxContexts {
		return fmt.Sprintf("ID %s may name another schema in one of %s", ref, phrase.Count(len(contexts), "context")) + remedy
	}
	for _, other := range contexts {
		if prefix, _ := splitSubject(":" + other + ":"); prefix != own && !l.unreachable {
			found, err := l.document(ctx, "/schemas/ids/"+ref.String()+"?subject="+url.QueryEscape(":"+other+":"))
			if err == nil && (found.Schema != doc.Schema || !slices.Equal(found.References, doc.References)) {
				return fmt.Sprintf("ID %s names another schema in the context %.80q", ref, other) + remedy
			}
		}
	}
	return ""
}

// follow fetches the references of a schema. As in the registry, the first one of a name is used.
func (l *loader) follow(ctx context.Context, parent document) error {
	inherited, _ := splitSubject(parent.Subject)
	for _, ref := range parent.References {
		if l.seen[ref.Name] {
			continue
		}
		l.seen[ref.Name] = true
		if len(l.seen) > maxReferences {
			return fmt.Errorf("more than %d references", maxReferences)
		}
		if strings.Trim(ref.Subject, ".") == "" {
			return fmt.Errorf("reference %.80q has no valid subject", ref.Name)
		}
		if prefix, name := splitSubject(ref.Subject); prefix == "" && inherited != "" {
			ref.Subject = inherited + name
		}
		// Old records may need a version that has been soft-deleted since.
		doc, err := l.document(ctx, fmt.Sprintf("/subjects/%s/versions/%d?deleted=true", url.PathEscape(ref.Subject), ref.Version))
		if err != nil { // not wrapped: the schema itself was found
			return fmt.Errorf("reference to subject %.80q, version %d: %v", ref.Subject, ref.Version, err)
		}
		doc.Subject = cmp.Or(doc.Subject, ref.Subject)
		if err := l.follow(ctx, doc); err != nil {
			return err
		}
		l.sources = append(l.sources, source{ref.Name, doc.Schema})
	}
	return nil
}

func (l *loader) document(ctx context.Context, path string) (doc document, err error) {
	if err = l.get(ctx, path, &doc); err == nil && doc.Schema == "" {
		err = errNoSchema
	}
	return doc, err
}

func (l *loader) get(ctx context.Context, path string, into any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, l.cfg.URL+path, nil)
	if err != nil {
		return errors.New("the schema registry's URL is invalid") // err would quote a password in it
	}
	req.Header.Set("Accept", "application/vnd.schemaregistry.v1+json, application/json")
	if l.cfg.User != "" {
		req.SetBasicAuth(l.cfg.User, l.cfg.Password)
	}
	var body []byte
	resp, err := l.client.Do(req)
	if err == nil {
		defer resp.Body.Close()
		body, err = io.ReadAll(io.LimitReader(resp.Body, int64(l.left)+1))
	}
	l.unreachable = err != nil
	if l.unreachable {
		return fmt.Errorf("the schema registry is unreachable: %w", cmp.Or(errors.Unwrap(err), err))
	}
	switch code := resp.StatusCode; {
	case code == http.StatusNotFound:
		return ErrNotFound
	case code >= 300 && code < 400:
		return fmt.Errorf("the schema registry responded with a redirect (HTTP %d), which is not followed", code)
	case code != http.StatusOK:
		return fmt.Errorf("the schema registry responded with HTTP %d %s", code, http.StatusText(code))
	case len(body) > l.left:
		return fmt.Errorf("larger than %d MiB with its references", maxSchemaBytes>>20)
	}
	l.left -= len(body)
	if json.Unmarshal(body, into) != nil {
		return errNoSchema
	}
	return nil
}
