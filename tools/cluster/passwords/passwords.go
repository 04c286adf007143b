// Package passwords decides which SCRAM credentials a new password replaces, for the native command
// and the console.
package passwords

import (
	"slices"

	"barnabas/tools/cluster"
	"barnabas/zkstate/admin"
)

// Affected returns the credentials that get a new password: the requested ones, and then the user's
// others with their iterations. Another one would still accept the old password if it were left
// alone, and its clients would be locked out if it were deleted.
func Affected(requested, existing []admin.ScramInfo) []admin.ScramInfo {
	all := slices.Clone(requested)
	for _, other := range existing {
		if !slices.ContainsFunc(requested, func(r admin.ScramInfo) bool { return r.Mechanism == other.Mechanism }) {
			all = append(all, other)
		}
	}
	return all
}

// Set gives all credentials the same password.
func Set(credentials []admin.ScramInfo, password string) (set []cluster.NewPassword) {
	for _, info := range credentials {
		set = append(set, cluster.NewPassword{ScramInfo: info, Password: password})
	}
	return set
}
