// Package cli holds what all kafka-* tools share: argument handling, errors printed as Java
// exceptions, strict reading of JSON files, and Java-style formatting.
package cli
