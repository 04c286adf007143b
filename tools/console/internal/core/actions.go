package core

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/health"
	"barnabas/tools/diagnose/warning"
	"barnabas/tools/documents"
	"barnabas/zkstate/admin/audit"
)

// An action has three steps, each with its own page so that none needs JavaScript: a form, a
// preview with the equivalent command line, and the execution. The preview's form carries all
// values, so exactly what was previewed is executed; the brokers validate it again. Each execution
// is recorded as an event with its user.

// Action is a change that a user can make to the cluster.
type Action struct {
	Path, Title string
	Danger      bool
	Fields      func(ctx context.Context, c *Console, in url.Values) ([]Field, error)
	Preview     func(ctx context.Context, c *Console, in url.Values) (*Preview, error)
	Do          func(ctx context.Context, c *Console, in url.Values) (done string, err error)
	Back        func(in url.Values) string // the page to show afterwards
}

// Field is one input of a form.
type Field struct {
	Name, Label, Help, Value string
	Kind                     string   // text, number, lines, choice, check, fixed or hidden
	Choices                  []string // of a choice
}

// Preview describes what an action would change.
type Preview struct {
	Sentence string
	Heading  []string
	Rows     [][]string
	Warnings []string
	Commands []string          // equivalent command lines
	Note     string            // about the commands
	Carry    map[string]string // values that the execution needs besides the form's fields
	Type     string            // the text to type as confirmation; "": none
	Secret   string            // the label of a password that is entered only in the last step
	TopicID  string            // of the topic that is changed; "" if there is none, or it has no id
}

// Warn adds warnings to the preview. If one is grave, the user has to type name.
func (p *Preview) Warn(list warning.List, name string) *Preview {
	p.Warnings = append(p.Warnings, list.Texts()...)
	if list.Has(warning.Grave) {
		p.Type = name
	}
	return p
}

// SecretVariable stands for a password in a command; it is shown as "$PASSWORD".
const SecretVariable = "\x00password\x00"

// previewedTopicID is the hidden field that carries Preview.TopicID to the last step.
const previewedTopicID = "previewed_topic_id"

// unconfirmed is why the last step's entries do not confirm the preview, or "".
func (p *Preview) unconfirmed(in url.Values) string {
	switch previewed := in.Get(previewedTopicID); {
	case previewed != "" && p.TopicID != "" && previewed != p.TopicID:
		return "the topic was deleted and created again after the preview, so nothing was changed; this preview shows the new topic"
	case p.Type != "" && in.Get("typed") != p.Type:
		return "the confirmation does not match " + p.Type
	case p.Secret != "" && (in.Get("secret") == "" || in.Get("secret") != in.Get("repeated")):
		return "the two entries are empty or differ"
	}
	return ""
}

const maxPreviewRows = 1000

// actionData is the template data of all steps.
type actionData struct {
	Action  string
	Button  string // the title, for the last step
	Danger  bool
	Fields  []Field
	Hidden  map[string]string
	Preview *Preview
	Fault   string
	Token   string
	Back    string
	More    int // rows that are not shown
}

func (c *Console) serveForm(w http.ResponseWriter, r *http.Request, user User) {
	a := c.actions[r.URL.Path]
	in := r.URL.Query()
	req := Request{Path: r.URL.Path, Values: in, User: user}
	data, _, err := c.collect(r.Context(), req, func(ctx context.Context) (any, error) {
		fields, err := a.Fields(ctx, c, in)
		return actionData{Fields: fields}, err
	})
	if err != nil {
		c.ServeFault(w, req, StatusOf(err), err)
		return
	}
	c.writeAction(w, http.StatusOK, a, req, data.(actionData))
}

func (c *Console) serveAction(w http.ResponseWriter, r *http.Request, user User) {
	a := c.actions[r.URL.Path]
	in := r.PostForm
	req := Request{Path: r.URL.Path, Values: in, User: user}
	refuse := func(err error) {
		fields, _ := a.Fields(r.Context(), c, in) // the error is shown even without the fields
		c.writeAction(w, http.StatusUnprocessableEntity, a, req, actionData{Fields: fields, Fault: err.Error()})
	}
	p, err := a.Preview(r.Context(), c, in)
	if err != nil {
		refuse(c.Cluster.WithCause(err))
		return
	}
	if in.Get("step") != "do" || p.unconfirmed(in) != "" {
		d := actionData{Preview: p, Hidden: hidden(in, p)}
		if in.Get("step") == "do" {
			d.Fault = p.unconfirmed(in)
		}
		d.More = max(0, len(p.Rows)-maxPreviewRows)
		p.Rows = p.Rows[:min(len(p.Rows), maxPreviewRows)]
		c.writeAction(w, http.StatusOK, a, req, d)
		return
	}
	done, err := a.Do(r.Context(), c, in)
	if err != nil {
		err = c.Cluster.WithCause(err)
	}
	if cluster.IsOutcomeUnknown(err) {
		err = fmt.Errorf("%w. %s", err, cluster.UnknownOutcome)
	}
	if secret := in.Get("secret"); err != nil && secret != "" { // a broker may quote an invalid value
		err = errors.New(strings.ReplaceAll(err.Error(), secret, "[hidden]"))
	}
	if err != nil {
		c.NoteAction(user, true, a.Title+" failed: "+done+" "+err.Error())
		refuse(err)
		return
	}
	c.NoteAction(user, false, done)
	c.Invalidate()
	http.Redirect(w, r, a.Back(in), http.StatusSeeOther)
}

const actionKind = "action"

// NoteAction records an action as an event, and in the audit log.
func (c *Console) NoteAction(user User, failed bool, text string) {
	name := user.Name
	if name == "" {
		name = "this machine"
	}
	result := audit.Done
	if failed {
		result = audit.Refused
	}
	auditAction(c.Log, user, c.Name, result, text)
	c.Tracker.record(Event{At: time.Now(), Kind: actionKind, Text: text, Bad: failed, User: name})
}

// hidden returns the hidden fields of a preview's form: the user's input and what the preview carries.
func hidden(in url.Values, p *Preview) map[string]string {
	all := map[string]string{}
	for name := range in {
		switch name {
		case "token", "step", "typed", "secret", "repeated":
		default:
			all[name] = in.Get(name)
		}
	}
	for name, value := range p.Carry {
		all[name] = value
	}
	if p.TopicID != "" {
		all[previewedTopicID] = p.TopicID
	}
	return all
}

func (c *Console) writeAction(w http.ResponseWriter, code int, a Action, req Request, d actionData) {
	d.Action, d.Danger, d.Token, d.Back = a.Path, a.Danger, c.Guard.Token(req.User), a.Back(req.Values)
	d.Button = strings.Replace(a.Title, " a ", " the ", 1)
	back, _, _ := strings.Cut(d.Back, "?")
	p := Page{File: "action.html", Title: a.Title, Under: c.Pages[back].Under}
	c.Write(w, code, p.File, "layout", c.Frame(p, req, d))
}

// Command builds a command line, with words quoted for a shell where needed.
func Command(words ...string) string {
	for i, w := range words {
		if w == "" || strings.ContainsFunc(w, func(r rune) bool {
			return !strings.ContainsRune("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_=.,:/+@%", r)
		}) {
			words[i] = "'" + strings.ReplaceAll(w, "'", `'\''`) + "'"
		}
	}
	return strings.ReplaceAll(strings.Join(words, " "), SecretVariable, `'"$PASSWORD"'`)
}

// Commands returns the command lines of the native tool and of Kafka's, with the connection flags.
func (c *Console) Commands(own, kafka []string) []string {
	at := []string{"--bootstrap-server", c.Bootstrap}
	if file := c.Connection().CommandConfig; file != "" {
		at = append(at, "--command-config", file)
	}
	words := slices.Concat([]string{"barnabas"}, own, at)
	if len(own) > 2 && strings.HasPrefix(own[2], "-") { // a name that would be read as an option
		words = slices.Concat([]string{"barnabas"}, own[:2], own[3:], at, []string{"--", own[2]})
	}
	lines := []string{Command(words...)}
	if kafka != nil {
		lines = append(lines, Command(append(append([]string{kafka[0]}, at...), kafka[1:]...)...))
	}
	return lines
}

// Fixed is a field that is shown and cannot be changed.
func Fixed(name, label, value string) Field {
	return Field{Name: name, Label: label, Value: value, Kind: "fixed"}
}

func (c *Console) Connection() health.Connection {
	return documents.Connection(c.Bootstrap, c.CommandConfig)
}
