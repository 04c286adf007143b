// Package tooltest runs tools in tests, and has a fake broker for them.
package tooltest
