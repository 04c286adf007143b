// Package plan measures where a cluster's replicas are, and plans where they should be. It also has
// the file format of a reassignment plan, and a Preview of its effect on each broker. It is pure: the
// same cluster gives the same plan. docs/design/placement.md explains the measure and the search.
package plan
