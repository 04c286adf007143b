// Package version holds the version of Barnabas. The binary, the packages and the images take it
// from here, so a build needs no git data.
package version

// Number is the version of this tree. A release's tag is "v" + Number.
const Number = "1.8.1"
