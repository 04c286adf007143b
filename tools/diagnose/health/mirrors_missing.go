package health

import (
	"slices"

	"barnabas/internal/protocol/comparison"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/tools/diagnose/finding"
)

// missingRule returns the rule that reports something which a mirror's applications may lack here.
func missingRule(d comparison.Difference) string {
	switch {
	case d.Blocks():
		return "mirror_not_ready"
	case d.Effect == comparison.Unknown:
		return "mirror_access_unknown"
	}
	return "mirror_access_differs"
}

// usersFirst orders the differences for doctor, which prints only the first few. Without its user an
// application cannot even connect.
func usersFirst(all comparison.Differences) comparison.Differences {
	var users, others comparison.Differences
	for _, d := range all {
		if d.Kind == comparison.Login {
			users = append(users, d)
		} else {
			others = append(others, d)
		}
	}
	return append(users, others...)
}

// missingFindings reports what would keep the source's applications from working after a failover.
func missingFindings(m mirrorstate.Status) (found []finding.Finding) {
	if m.Sync == nil {
		return nil
	}
	for _, f := range []finding.Finding{
		{Rule: "mirror_not_ready", Summary: "after a failover of mirror " + m.Name + ", its applications would lack users, ACLs or parts of their queues"},
		{Rule: "mirror_access_unknown", Summary: "it is unknown whether the applications of mirror " + m.Name + " have their users and ACLs here"},
		{Rule: "mirror_access_differs", Summary: "this cluster allows less than the source of mirror " + m.Name + ", which may be intended"},
	} {
		for _, d := range usersFirst(m.Sync.Missing) {
			if missingRule(d) == f.Rule {
				f.Subjects = append(f.Subjects, d.Text)
			}
		}
		f.About = []finding.Subject{finding.Mirror(m.Name)}
		found = append(found, f)
	}
	return found
}

// missingRemedy returns the commands for a finding of missingFindings. What may be intended gets none.
func (d doctor) missingRemedy(rule string, m mirrorstate.Status) (commands []string) {
	if m.Sync == nil {
		return nil
	}
	for _, one := range usersFirst(m.Sync.Missing) {
		if one.Fix == nil || one.MayBeIntended || missingRule(one) != rule {
			continue
		}
		at := d.Connection
		if one.Fix.Source != "" {
			at = Connection{Bootstrap: one.Fix.Source}
		}
		commands = append(commands, at.commandWithOperands(one.Fix.Name, one.Fix.Flags, one.Fix.Operands...))
	}
	return slices.Compact(commands)
}
