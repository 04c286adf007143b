package finding

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/purecore"
)

// Join follows a finding's explanations until it reaches a root.
func TestNoRuleExplainsItself(t *testing.T) {
	var visit func(path []string)
	visit = func(path []string) {
		for _, effect := range RuleOf(path[len(path)-1]).Explains {
			require.NotEmpty(t, RuleOf(effect).Name, "%v explains %s, which is no rule", path, effect)
			require.NotContains(t, path, effect)
			visit(append(slices.Clone(path), effect))
		}
	}
	for name := range byName {
		visit([]string{name})
	}
}

func TestTheTableHasTheRulesThatTheCodeReports(t *testing.T) {
	var source strings.Builder
	for _, dir := range []string{"../health", "../../workflow/backups", "../../cluster/clients", "../../workflow/migrate"} {
		files, err := filepath.Glob(dir + "/*.go")
		require.NoError(t, err)
		for _, file := range slices.DeleteFunc(files, func(f string) bool { return strings.HasSuffix(f, "_test.go") }) {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			source.Write(text)
		}
	}
	for _, m := range regexp.MustCompile(`\bRule(?::|(?:, [\w.]+)* =) "(\w+)"`).FindAllStringSubmatch(source.String(), -1) {
		assert.NotEmpty(t, RuleOf(m[1]).Name, "%s has no row in the table", m[1])
	}
	rows := 0
	for _, section := range Table {
		for _, r := range section.Rules {
			rows++
			composed := strings.HasSuffix(r.Name, "_disagreement")
			assert.True(t, composed || strings.Contains(source.String(), `"`+r.Name+`"`), "nothing reports %s", r.Name)
		}
	}
	assert.Len(t, byName, rows, "a name has two rows")
}

func TestASubjectsJSONHasOnlyTheFieldsOfItsKind(t *testing.T) {
	subjects := []Subject{Directory(0, "/d"), Partition("t", 0), Group("g")}
	text, err := json.Marshal(subjects)
	require.NoError(t, err)
	assert.JSONEq(t, `[{"kind":"directory","broker":0,"dir":"/d"},{"kind":"partition","topic":"t","partition":0},{"kind":"group","group":"g"}]`, string(text))
	var read []Subject
	require.NoError(t, json.Unmarshal(text, &read))
	assert.Equal(t, subjects, read)
}

func TestAFaultIsAsUrgentAsItsWorstEffect(t *testing.T) {
	list := Join([]Finding{
		{Rule: "single_replica", About: []Subject{Topic("t")}},
		{Rule: "damaged_records", About: []Subject{Partition("u", 0)}},
		{Rule: "offline_partitions", About: []Subject{Partition("t", 0)}, Cause: Brokers(2)},
		{Rule: "failed_log_dirs", About: []Subject{Directory(2, "/d")}},
	})
	var got []string
	for _, f := range list {
		got = append(got, strings.TrimSpace(f.ID+" "+f.CausedBy))
	}
	assert.Equal(t, []string{"failed_log_dirs-1", "offline_partitions-1 failed_log_dirs-1", "damaged_records-1", "single_replica-1"}, got)
	assert.Len(t, Roots(list), 3)
	assert.Equal(t, Critical, Worst(Roots(NewIndex(list).Of(Topic("t")))))
	assert.Equal(t, Severity(""), Worst(NewIndex(list).Of(Broker(1))))
}

func TestJoiningDoesNoIO(t *testing.T) { purecore.Check(t, ".") }

func TestRepeatedFindingsAreFolded(t *testing.T) {
	repeat := func(n int, f Finding) []Finding { return slices.Repeat([]Finding{f}, n) }
	stalled := Finding{Rule: "group_stalled", Severity: Warning, Subjects: []string{"g"}}
	assert.Len(t, Fold(repeat(4, stalled)), 4, "an entry for one more saves nothing")
	assert.Len(t, Fold(repeat(9, Finding{Rule: "broker_missing", Severity: Critical})), 9)

	folded := Fold(append(repeat(40, stalled), Finding{Rule: "single_replica", Severity: Warning}))
	require.Len(t, folded, 5)
	assert.Contains(t, folded[3].Summary, "37 more")
	assert.Len(t, folded[3].Subjects, 37)
	assert.Equal(t, "single_replica", folded[4].Rule)
}
