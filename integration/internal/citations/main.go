// Command citations fails if a Go comment cites an identifier that does not exist. It only parses
// the files below a folder, so it covers all platforms and nested modules without compiling them.
//
// A citation is a word in mixed case, such as readTree, or a type with a member, such as
// Store.Drained. Names from other projects, such as Kafka's classes, are listed in foreign.txt.
package main

import (
	_ "embed"
	"fmt"
	"os"
	"strings"
)

//go:embed foreign.txt
var foreignNames string

func main() {
	faults, err := check(".", foreignNames)
	if err != nil {
		fmt.Fprintln(os.Stderr, "citations:", err)
		os.Exit(2)
	}
	if len(faults) > 0 {
		fmt.Println(strings.Join(faults, "\n"))
		fmt.Println("Correct the comment. A name of another project belongs in integration/internal/citations/foreign.txt.")
		os.Exit(1)
	}
}
