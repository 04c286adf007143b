// Package startcheck has the checks that refuse a broker's start before it changes a file, and the
// dry run of a start for broker --check.
package startcheck
