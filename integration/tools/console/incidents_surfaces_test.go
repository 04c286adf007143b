package console

import (
	"encoding/json"
	"fmt"
	"html"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/tools/diagnose/finding"
)

const (
	detection = 5 * time.Minute
	recovery  = 8 * time.Minute // a client's finding stays for five minutes
)

// subject is something that an incident affects.
type subject struct {
	describe   []string // the command
	page       string
	list, item string // the page that lists it, and a part of its row
}

func topic(name string) subject {
	return subject{[]string{"topic", "describe", name}, "/topic?name=" + name, "/topics", `id="topic-` + name + `"`}
}

func group(name string) subject {
	return subject{[]string{"group", "describe", name}, "/group?name=" + name, "/groups", `id="group-` + name + `"`}
}

func broker(id int) subject {
	return subject{[]string{"broker", "describe", fmt.Sprint(id)}, fmt.Sprint("/broker?id=", id), "/brokers", fmt.Sprintf(`id="broker-%d"`, id)}
}

func client(id, principal string) subject {
	page := "/client?" + url.Values{"id": {id}, "principal": {principal}, "host": {"127.0.0.1"}}.Encode()
	return subject{[]string{"client", "describe", id}, page, "/clients", `"client-` + id + `"`}
}

// operator looks at a cluster through the commands, the console and Prometheus.
type operator struct {
	*testing.T
	scene   *incidentCluster
	console string
	alerts  prometheus
}

func newOperator(t *testing.T, s *incidentCluster) *operator {
	o := &operator{t, s, startConsole(t, s.cluster, "--history-interval", "5s").URL, startPrometheus(t, s.metrics)}
	o.alerts.awaitScrapes(t, len(s.metrics))
	return o
}

// eventually is cluster.Eventually for checks that start a process, which should not run more often.
func (o *operator) eventually(limit time.Duration, check func() string) {
	o.Helper()
	began, first := time.Now(), true
	cluster.Eventually(o, limit, func() string {
		if !first {
			time.Sleep(min(time.Second+time.Since(began)/20, 10*time.Second))
		}
		first = false
		return check()
	})
}

// faults are the faults of a report, without notes and without what the cluster had before or keeps
// afterwards by design.
func faults(report []finding.Finding) []finding.Finding {
	ordinary := []string{"single_replica", "uneven_leaders", "leaders_not_preferred", "damage_repaired", "remote_segments_replaced"}
	return slices.DeleteFunc(finding.Roots(report), func(f finding.Finding) bool {
		return f.Severity == finding.Note || slices.Contains(ordinary, f.Rule)
	})
}

// awaitFaults waits until doctor reports exactly these incidents, in this order, each as one fault.
func (o *operator) awaitFaults(limit time.Duration, want ...incident) (got []finding.Finding) {
	o.Helper()
	o.eventually(limit, func() string {
		report, err := o.scene.report("doctor")
		if err != nil {
			return err.Error()
		}
		got = faults(report)
		if slices.EqualFunc(got, want, func(f finding.Finding, in incident) bool {
			beneath := func(rule string) bool {
				return slices.ContainsFunc(f.Effects, func(e finding.Finding) bool { return e.Rule == rule })
			}
			return f.Rule == in.rule && strings.Contains(f.Summary, in.says) && !slices.ContainsFunc(in.effects, func(rule string) bool { return !beneath(rule) })
		}) {
			return ""
		}
		return fmt.Sprintf("doctor should report [%v], and reports:\n%s", outage(want), listOf(report))
	})
	return got
}

func listOf(report []finding.Finding) (text string) {
	for _, f := range report {
		text += fmt.Sprintf("[%s] %s (caused by %q): %s\n", f.Severity, f.Rule, f.CausedBy, f.Summary)
	}
	return text
}

func (o *operator) checkSurfaces(all outage) {
	o.awaitFirstFinding(all[0].rule, "doctor")
	if all[0].doctorOnly {
		o.awaitHealthy()
	} else {
		o.eventually(patience, func() string {
			if out, code := o.scene.run("health"); code != exitUnhealthy || firstRule(out) != all[0].rule {
				return fmt.Sprintf("health exits with %d: %s", code, out)
			}
			return ""
		})
	}
	o.awaitPage("/", "have the cause in its banner", func(p page) bool {
		return strings.Contains(p.between(`data-testid="verdict"`, "</p>").text(), all[0].says) && !p.has("verdict good")
	})
	for i, in := range all {
		o.followClicks(in, i)
		for _, s := range in.subjects {
			o.checkSubject(in, s, len(all) == 1)
		}
	}
	o.awaitPage("/doctor", "begin with the advice", func(p page) bool {
		return strings.Contains(p.between(`<section class="panel finding"`, "</section>").text(), all[0].advice)
	})
	o.checkLayout("/doctor", all.String()+"-doctor")
	for _, in := range all {
		if in.alert != "" {
			o.awaitAlerts(detection, in.alert+" is active", func(names []string) bool { return slices.ContainsFunc(names, in.isAlert) })
		}
	}
}

func (in incident) isAlert(name string) bool {
	return slices.Contains(strings.Split(in.alert, "|"), name)
}

const exitUnhealthy = 5

var findingLine = regexp.MustCompile(`(?m)^\[\w+\] (\w+): `)

func firstRule(output string) string {
	if m := findingLine.FindStringSubmatch(output); m != nil {
		return m[1]
	}
	return ""
}

func (o *operator) awaitFirstFinding(rule string, command ...string) {
	o.Helper()
	o.awaitOutput(command, "begin with "+rule, func(out string) bool { return firstRule(out) == rule })
}

func (o *operator) awaitOutput(command []string, what string, ok func(output string) bool) {
	o.Helper()
	o.eventually(patience, func() string {
		if out, _ := o.scene.run(command...); !ok(out) {
			return fmt.Sprintf("%v should %s:\n%s", command, what, out)
		}
		return ""
	})
}

func (o *operator) awaitHealthy() {
	o.Helper()
	o.awaitOutput([]string{"health"}, "be healthy", func(out string) bool { return strings.HasPrefix(out, "HEALTHY") })
}

func (o *operator) awaitAlerts(limit time.Duration, what string, ok func(names []string) bool) {
	o.Helper()
	o.eventually(limit, func() string {
		names, err := o.alerts.query("ALERTS", "alertname")
		if err != nil || !ok(names) {
			return fmt.Sprintf("waiting until %s; the alerts are %v (%v)", what, names, err)
		}
		return ""
	})
}

// page is HTML from the console, or a part of it. Pages are complete without scripts.
type page string

var (
	anyTag   = regexp.MustCompile(`<[^>]*>`)
	linkPath = regexp.MustCompile(`<a [^>]*href="([^"]*)"`)
	faultRow = regexp.MustCompile(`<li class="(?:critical|unknown|warning|note)" id="finding-`)
)

func (p page) has(source string) bool { return strings.Contains(string(p), source) }

func (p page) text() string { return html.UnescapeString(anyTag.ReplaceAllString(string(p), "")) }

// between is the part after the first from, up to the next to.
func (p page) between(from, to string) page {
	_, rest, _ := strings.Cut(string(p), from)
	part, _, _ := strings.Cut(rest, to)
	return page(part)
}

// faults are the rows of the list of findings. Each begins with its rule.
func (p page) faults() (rows []page) {
	for _, row := range faultRow.Split(string(p.between(`<ul class="findings">`, "</section>")), -1)[1:] {
		rows = append(rows, page(row))
	}
	return rows
}

// fault returns the position of a rule's row, or -1.
func (p page) fault(rule string) int {
	return slices.IndexFunc(p.faults(), func(row page) bool { return strings.HasPrefix(string(row), rule+"-") })
}

// link returns the address of the first link that contains part, or "".
func (p page) link(part string) string {
	for _, m := range linkPath.FindAllStringSubmatch(string(p), -1) {
		if address := html.UnescapeString(m[1]); strings.Contains(address, part) {
			return strings.TrimPrefix(address, pathPrefix)
		}
	}
	return ""
}

func (o *operator) awaitPage(address, what string, ok func(page) bool) (content page) {
	o.Helper()
	o.eventually(patience, func() string {
		if content = page(responseBody(o.console+address)).between("<main", "</main>"); !ok(content) {
			return fmt.Sprintf("%s should %s:\n%.3000s", address, what, content.text())
		}
		return ""
	})
	return content
}

// followClicks begins at the incident's row of the overview, which must be in the given position.
func (o *operator) followClicks(in incident, position int) {
	require.LessOrEqual(o, len(in.clicks), 2)
	shown := o.awaitPage("/", "have a row with the effects of "+in.rule, func(p page) bool {
		if p.fault(in.rule) != position {
			return false
		}
		row := p.faults()[position]
		return row.link(in.clicks[0][0]) != "" && !slices.ContainsFunc(in.effects, func(rule string) bool { return !row.has("finding-" + rule) })
	}).faults()[position]
	o.checkLayout("/", in.name+"-overview")
	for i, step := range in.clicks {
		address := shown.link(step[0])
		shown = o.awaitPage(address, fmt.Sprintf("show %q and link to the next step", step[1:]), func(p page) bool {
			return !slices.ContainsFunc(step[1:], func(text string) bool { return !strings.Contains(p.text(), text) }) &&
				(i+1 == len(in.clicks) || p.link(in.clicks[i+1][0]) != "")
		})
		o.checkLayout(address, fmt.Sprint(in.name, "-", i+1))
	}
}

// checkSubject checks a subject's describe command, its page and its row in a list. If the incident
// is the only one, it must be their first finding.
func (o *operator) checkSubject(in incident, s subject, alone bool) {
	switch {
	case s.describe[0] == "client": // it words its problems itself
		o.awaitOutput(s.describe, "have the advice", func(out string) bool { return strings.Contains(out, in.advice) })
	case alone:
		o.awaitFirstFinding(in.rule, s.describe...)
	default:
		o.awaitOutput(s.describe, "name "+in.rule, func(out string) bool { return strings.Contains(out, "] "+in.rule+": ") })
	}
	o.awaitPage(s.page, "have "+in.rule+" with its advice, and nothing green", func(p page) bool {
		at := p.fault(in.rule)
		return (at == 0 || at > 0 && !alone) && strings.Contains(p.faults()[at].text(), in.advice) && !p.has("verdict good") && !p.has("tag good")
	})
	o.awaitPage(s.list, "have "+in.rule+", and mark the row "+s.item, func(p page) bool {
		row := p.between(s.item, "</tr>")
		return p.fault(in.rule) >= 0 && !p.has("verdict good") && !row.has("tag good") && (row.has(`bad"`) || row.has(`warn"`))
	})
}

// laidOut has the paths of the pages that the browser has checked, which takes seconds.
var laidOut sync.Map

// checkLayout checks that a kind of page fits a phone and is accessible while it shows findings.
func (o *operator) checkLayout(address, name string) {
	path, _, _ := strings.Cut(address, "?")
	_, done := laidOut.LoadOrStore(path, true)
	if done && os.Getenv("BARNABAS_SCREENSHOTS") == "" {
		return
	}
	b := newTab(o.T)
	b.open(o.console + address)
	b.screenshot("incident-" + name)
	if !done {
		b.checkAccessibility(name)
	}
	b.open("about:blank") // an open page keeps the console checking
}

// applyRemedy follows the advice on the first of the current incidents. Without an action of the
// test, it runs the finding's commands in a shell and confirms those that ask.
func (o *operator) applyRemedy(in incident, current outage, action func()) {
	f := o.awaitFaults(patience, current...)[0]
	require.Contains(o, f.Advice, in.advice)
	if action != nil {
		action()
		return
	}
	require.NotEmpty(o, f.Commands, f.Advice)
	path := o.TempDir()
	require.NoError(o, os.Symlink(cluster.Binary(o), filepath.Join(path, "barnabas")))
	shell := func(line string) ([]byte, error) {
		cmd := exec.CommandContext(o.Context(), "sh", "-c", line)
		cmd.Env = append(os.Environ(), "PATH="+path+":"+os.Getenv("PATH"))
		return cmd.CombinedOutput()
	}
	for _, line := range f.Commands {
		out, err := shell(line)
		if err != nil && strings.Contains(string(out), "--yes") {
			out, err = shell(line + " --yes")
		}
		require.NoError(o, err, "%s: %s", line, out)
	}
}

func (o *operator) checkRecovered(all outage) {
	o.awaitHealthy()
	o.eventually(patience, func() string {
		page := responseBody(o.console + "/")
		if slices.ContainsFunc(all, func(in incident) bool { return strings.Contains(page, "finding-"+in.rule) }) ||
			!strings.Contains(page, "Working: ") && !strings.Contains(page, "Healthy: ") {
			return "the overview has not recovered: " + page
		}
		return ""
	})
	for _, in := range all {
		if in.alert != "KafkaUncleanLeaderElection" { // it reports the elections of the last 30 minutes
			o.awaitAlerts(patience, in.alert+" has ended", func(names []string) bool { return !slices.ContainsFunc(names, in.isAlert) })
		}
	}
}

// run runs a command of barnabas against the cluster, and returns its output and exit code.
func (s *incidentCluster) run(args ...string) (output string, code int) {
	cmd := s.command(args...)
	out, _ := cmd.CombinedOutput() // the exit code has the error
	return string(out), cmd.ProcessState.ExitCode()
}

func (s *incidentCluster) command(args ...string) *exec.Cmd {
	return exec.CommandContext(s.Context(), cluster.Binary(s), append(slices.Clip(args), "--bootstrap-server", s.cluster.Bootstrap())...)
}

// report returns the findings of health or doctor.
func (s *incidentCluster) report(command string) ([]finding.Finding, error) {
	var report struct{ Findings []finding.Finding }
	var stderr strings.Builder
	cmd := s.command(command, "-o", "json")
	cmd.Stderr = &stderr
	out, _ := cmd.Output() // findings change the exit code
	if err := json.Unmarshal(out, &report); err != nil || report.Findings == nil {
		return nil, fmt.Errorf("%s has no report: %s%s", command, out, &stderr)
	}
	return report.Findings, nil
}
