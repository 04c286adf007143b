package damage

import (
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

type exceptionKind string

const (
	impossible exceptionKind = "not run"    // this damage cannot occur
	unlogged   exceptionKind = "not logged" // the damage need not be logged
	// The broker refuses to start. The test checks that, and then restores the file.
	refused exceptionKind = "stops a start"
)

type exception struct {
	kind   exceptionKind
	cases  *regexp.Regexp
	reason string
}

func except(kind exceptionKind, cases, reason string) exception {
	return exception{kind, regexp.MustCompile(cases), reason}
}

// exceptions lists the cases that do not follow the general expectations. The first entry that
// matches a case's name applies.
var exceptions = []exception{
	except(impossible, `/(\.snapshot|partition\.metadata|meta\.properties)/older`, "the file is written once, so an older copy is identical"),
	except(impossible, `/__\w+/\.txnindex/`, "the workload aborts no transaction in the coordinators' topics, so there is no such file"),
	except(impossible, `/(plain|dirty|dropped-by-peer|format-v.)/dirty-segment/|/__\w+/dirty-segment/\w+(/peers-\w+)?$`, "the victim has not cleaned the log, and first-segment covers that"),
	except(impossible, `^(running|killed)/\.kafka_cleanshutdown/(flip|zeroed|truncated|deleted|read-error)`, "there is no marker"),

	except(refused, `^(stopped|last-isr|killed)/meta\.properties/flip`, "the file names another broker, as it does on a disk in the wrong machine"),
	except(refused, `^(stopped|last-isr|killed)/meta\.properties/read-error`, "nothing tells whose directory it is"),

	except(unlogged, `^(stopped|last-isr|killed)/.*/\.index/older`, "an index with fewer entries is valid"),
	except(unlogged, `^(stopped|last-isr|killed)/.*/\.snapshot/deleted`, "snapshots are optional: the start replays the log from an earlier one"),
	except(unlogged, `^(stopped|last-isr|killed)/.*/partition\.metadata/deleted`, "logs of Kafka before 2.8 have none; the controller's request restores it"),
	except(unlogged, `/compacted/\.txnindex/(flip|deleted|older)`, "compaction has removed the records of these transactions, so no reader needs the entries"),
	except(unlogged, `^running/follower/.*/leader-epoch-checkpoint/`, "the election replaces the file before anything reads it"),
	except(unlogged, `^running/[a-z-]+-checkpoint/`, "the next checkpoint may replace the file before anything reads it"),
	except(unlogged, `/(recovery-point|replication|cleaner)-offset-checkpoint/(flip-down|deleted|older)`, "these checkpoints may lag or be absent"),
	except(unlogged, `/cleaner-offset-checkpoint/flip`, "the checkpoint may lag, so a raised offset can still be at most the ledger's"),
	except(unlogged, `^killed/log-start-offset-checkpoint/(flip-down|deleted|older)`, "a kill can leave it behind the ledger, which has the offset"),
	except(unlogged, `^killed/.*/ledger/|^(stopped|last-isr)/.*/ledger/(deleted|older|truncated)`, "a ledger may lag or be absent, and a crash can tear it"),
	except(unlogged, `/\.kafka_cleanshutdown/`, "only its existence counts, and a directory with or without it is in a legal state"),
}

func exceptionOf(c testCase) exceptionKind {
	for _, e := range exceptions {
		if e.cases.MatchString(c.String()) {
			return e.kind
		}
	}
	return ""
}

func TestEveryExceptionHasACase(t *testing.T) {
	left := allCases()
	t.Logf("%d cases", len(left))
	for _, e := range exceptions {
		before := len(left)
		left = slices.DeleteFunc(left, func(c testCase) bool { return e.cases.MatchString(c.String()) })
		assert.Less(t, len(left), before, "%s", e.cases)
		t.Logf("%4d %s: %s: %s", before-len(left), e.kind, e.cases, e.reason)
	}
}
