// Package preflight collects what would go wrong if a broker started with a config. The broker's
// packages fill a Report by running the code of their start that binds and writes nothing.
package preflight

import (
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/sirupsen/logrus"
)

// Area is the part of a broker's setup that a problem is in.
type Area string

// The areas.
const (
	Config     Area = "config"
	Security   Area = "security" // key stores, JAAS, Kerberos, OAuth, the JVM's security options
	ZooKeeper  Area = "zookeeper"
	LogDirs    Area = "log_dirs"
	LogFiles   Area = "log_files" // the broker's own log, in LOG_DIR
	Peers      Area = "peers"     // its connections to other brokers
	Monitoring Area = "monitoring"
)

// Level says what a problem does to the start.
type Level string

// The levels.
const (
	Refused Level = "error"   // the broker does not start
	Unknown Level = "unknown" // it could not be checked
	Warning Level = "warning" // the broker starts without something that was asked for
	Info    Level = "info"
)

// Problem is one line of a Report.
type Problem struct {
	Area  Area
	Level Level
	Text  string

	PasswordLost bool // the warning was logged with a PasswordError
}

// PasswordError is why a stored password cannot be decrypted, so that the broker runs without it.
type PasswordError struct{ Cause error }

func (e PasswordError) Error() string { return e.Cause.Error() }

// Report is the result of a check. It is not safe for concurrent use.
type Report struct {
	Problems []Problem
	BrokerID int32 // from the config or the log directories; -1 if it would be generated or they disagree
	JMX      bool  // the environment asks for JMX

	DynamicReferences []string // the dynamic configs that match ProviderReference, passwords included
}

// ProviderReference matches a reference to a config provider. Kafka resolves it in a dynamic config
// too, where Barnabas takes it as text.
var ProviderReference = regexp.MustCompile(`\$\{[^:}]*:[^}]*\}`)

// Add records a problem once.
func (r *Report) Add(area Area, level Level, text string) {
	r.add(Problem{Area: area, Level: level, Text: text})
}

func (r *Report) add(p Problem) {
	if !slices.Contains(r.Problems, p) {
		r.Problems = append(r.Problems, p)
	}
}

// Refuse records an error that stops the start, and each of joined errors by itself. It ignores
// nil.
func (r *Report) Refuse(area Area, err error) {
	joined, isJoined := err.(interface{ Unwrap() []error })
	switch {
	case err == nil:
	case isJoined && len(joined.Unwrap()) > 0 && startsWith(err, joined.Unwrap()[0]):
		for _, one := range joined.Unwrap() {
			r.Refuse(area, one)
		}
	default:
		r.Add(area, Refused, err.Error())
	}
}

// startsWith tells errors.Join from an fmt.Errorf with several %w, whose text must stay whole.
func startsWith(whole, first error) bool {
	return whole.Error() == first.Error() || strings.HasPrefix(whole.Error(), first.Error()+"\n")
}

// Has tells whether a problem of that level was found.
func (r *Report) Has(level Level) bool {
	return slices.ContainsFunc(r.Problems, func(p Problem) bool { return p.Level == level })
}

// Log returns a logger whose warnings and errors become warnings of the report.
func (r *Report) Log(area Area) *logrus.Entry {
	log := logrus.New()
	log.SetOutput(io.Discard)
	log.AddHook(hook{r, area})
	return logrus.NewEntry(log)
}

type hook struct {
	report *Report
	area   Area
}

func (hook) Levels() []logrus.Level { return []logrus.Level{logrus.ErrorLevel, logrus.WarnLevel} }

func (h hook) Fire(e *logrus.Entry) error {
	p := Problem{Area: h.area, Level: Warning, Text: e.Message}
	if err, has := e.Data[logrus.ErrorKey].(error); has {
		p.Text += ": " + err.Error()
		_, p.PasswordLost = errors.AsType[PasswordError](err)
	}
	h.report.add(p)
	return nil
}
