// Package plan has the types of a reassignment plan, its file format, and a Preview of its effect on
// each broker. Its planning functions call tools/plan/placement, and give the same plan for
// the same cluster. docs/design/placement.md says what they optimize.
package plan
