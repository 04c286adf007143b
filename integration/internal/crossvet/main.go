// Command crossvet checks the module in the current directory, or all modules of its workspace,
// with their tests, for other platforms:
//
//	crossvet darwin/arm64 linux/arm64
//
// `GOOS=darwin go vet ./...` compiles and analyzes every dependency once more. This compiles
// nothing: it type-checks the whole module against the declarations of its dependencies. vet's
// analyzers then run on the packages whose code depends on the platform; for the others, the result
// of go vet for linux/amd64 holds.
package main

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"

	"golang.org/x/tools/go/analysis"
	"golang.org/x/tools/go/analysis/checker"
	"golang.org/x/tools/go/analysis/suite/vet"
	"golang.org/x/tools/go/packages"
)

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: crossvet GOOS/GOARCH...")
		os.Exit(2)
	}
	// Nearly all that is allocated stays in use, so the high GOGC of .ci/lint would only cost memory.
	debug.SetGCPercent(100)
	status := 0
	for _, platform := range os.Args[1:] {
		problems, err := check(".", platform)
		if err != nil {
			problems = []string{err.Error()}
		}
		for _, problem := range problems {
			fmt.Printf("%s: %s\n", platform, problem)
			status = 1
		}
	}
	os.Exit(status)
}

// check returns the compile errors of the module in dir or, if it has none, vet's diagnostics.
func check(dir, platform string) ([]string, error) {
	roots, err := load(dir, platform)
	if err != nil {
		return nil, err
	}
	problems := compileErrors(roots)
	if len(problems) == 0 {
		problems, err = diagnostics(roots)
	}
	// A file is in a package, and again in the variants of it that tests use.
	slices.Sort(problems)
	return slices.Compact(problems), err
}

func load(dir, platform string) ([]*packages.Package, error) {
	goos, goarch, ok := strings.Cut(platform, "/")
	if !ok {
		return nil, fmt.Errorf("%q is not GOOS/GOARCH", platform)
	}
	out, err := exec.Command("go", "env", "GOROOT", "GOMODCACHE").Output()
	if err != nil {
		return nil, fmt.Errorf("go env: %w", err)
	}
	dependencyDirs := strings.Split(strings.TrimSpace(string(out)), "\n")

	roots, err := packages.Load(&packages.Config{
		Mode:  packages.LoadAllSyntax | packages.NeedModule,
		Dir:   dir,
		Env:   append(os.Environ(), "GOOS="+goos, "GOARCH="+goarch, "CGO_ENABLED=0"),
		Tests: true,
		ParseFile: func(files *token.FileSet, name string, source []byte) (*ast.File, error) {
			for _, dependencyDir := range dependencyDirs {
				if strings.HasPrefix(name, dependencyDir+string(filepath.Separator)) {
					return parseDeclarations(files, name, source)
				}
			}
			return parser.ParseFile(files, name, source, parser.ParseComments)
		},
	}, "work")
	if err == nil && len(roots) == 0 {
		return nil, fmt.Errorf("no packages in %s", dir)
	}
	return roots, err
}

// parseDeclarations parses a file and drops the bodies of its functions, which are most of the
// type checker's work.
func parseDeclarations(files *token.FileSet, name string, source []byte) (*ast.File, error) {
	file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
	if err != nil {
		return file, err
	}
	for _, declaration := range file.Decls {
		if function, ok := declaration.(*ast.FuncDecl); ok {
			function.Body = nil
		}
	}
	return file, nil
}

func compileErrors(roots []*packages.Package) []string {
	var problems []string
	for p := range packages.Postorder(roots) {
		for _, err := range p.Errors {
			if err.Kind != packages.TypeError {
				problems = append(problems, err.Error())
			}
		}
		isDependency := p.Module == nil || !p.Module.Main
		for _, err := range p.TypeErrors {
			// Dropped bodies cause soft errors, such as unused imports.
			if isDependency && err.Soft {
				continue
			}
			problems = append(problems, err.Error())
		}
	}
	return problems
}

// diagnostics runs vet's analyzers. The packages must have no compile errors.
func diagnostics(roots []*packages.Package) ([]string, error) {
	for p := range packages.Postorder(roots) {
		p.IllTyped = false // for the soft errors, the analyzers would skip every package
	}
	var specific []*packages.Package
	for _, p := range roots {
		if dependsOnThePlatform(p) {
			specific = append(specific, p)
		}
	}
	analyzers, err := analyzersOfGoVet()
	if err != nil {
		return nil, err
	}
	graph, err := checker.Analyze(analyzers, specific, nil)
	if err != nil {
		return nil, err
	}
	var problems []string
	for _, action := range graph.Roots {
		if action.Err != nil {
			return nil, fmt.Errorf("%s: %w", action, action.Err)
		}
		for _, diagnostic := range action.Diagnostics {
			problems = append(problems, fmt.Sprintf("%s: %s", action.Package.Fset.Position(diagnostic.Pos), diagnostic.Message))
		}
	}
	return problems, nil
}

// analyzersOfGoVet leaves out the analyzers that x/tools has before a release of Go has them. Each
// analyzer is a flag of vet.
func analyzersOfGoVet() ([]*analysis.Analyzer, error) {
	flags, err := exec.Command("go", "tool", "vet", "-flags").Output()
	if err != nil {
		return nil, fmt.Errorf("go tool vet -flags: %w", err)
	}
	var analyzers []*analysis.Analyzer
	for _, analyzer := range vet.Suite {
		if strings.Contains(string(flags), `"`+analyzer.Name+`"`) {
			analyzers = append(analyzers, analyzer)
		}
	}
	return analyzers, nil
}

// dependsOnThePlatform reports whether p has a file that linux/amd64 does not build, or uses the
// system's types, which differ between platforms.
func dependsOnThePlatform(p *packages.Package) bool {
	if p.Imports["syscall"] != nil || p.Imports["golang.org/x/sys/unix"] != nil {
		return true
	}
	vetted := build.Context{GOOS: "linux", GOARCH: "amd64", Compiler: "gc", ReleaseTags: build.Default.ReleaseTags}
	for _, file := range p.GoFiles {
		if filepath.Ext(file) != ".go" {
			continue // the main function that go test generates
		}
		built, err := vetted.MatchFile(filepath.Split(file))
		if err != nil || !built {
			return true
		}
	}
	return false
}
