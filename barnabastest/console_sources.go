//go:build barnabas_never

package barnabastest

// No build includes this file, but go mod tidy and go mod vendor read it. They then keep what is
// needed to build consoleProgram in the user's module.
import _ "barnabas/app/testconsole"
