// Package console is the web console: pages, JSON and live updates about whole clusters, and the
// safe actions on them.
//
// It reads through tools/cluster and runs the checks of tools/diagnose/health, as the tools do. Pages are
// rendered on the server and are readable without scripts. Names, configs and records are
// untrusted: they reach pages only through html/template.
//
// The code is under internal/: core has the server and the shared state; pages, actions, records
// and plans have the features; and site lists them, with their templates and static files.
package console
