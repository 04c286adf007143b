// Package syscalls tells which of Linux's optional system calls this process may use.
//
// A call that is missing, or that a seccomp filter refuses, returns an error. But a filter may as well
// kill the caller, as systemd's SystemCallFilter does by default, and a process cannot read its filter.
// So under a filter a child process, which inherits it, tries the calls first.
package syscalls
