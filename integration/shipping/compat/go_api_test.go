package compat

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

// barnabastest is the only Go API.
func TestExportedNamesOfBarnabastestAreStillThere(t *testing.T) {
	eachRelease(t, func(t *testing.T, old *release, current tree) {
		if _, err := os.Stat(filepath.Join(old.dir, "barnabastest")); errors.Is(err, fs.ErrNotExist) {
			t.Skip("the release has no barnabastest")
		}
		was := mergePackages(old.loadPackages(t))
		t.Logf("%d names", was.Scope().Len())
		require.NotNil(t, was.Scope().Lookup("Barnabas/barnabastest.Start"), "the release's packages were misread")
		for _, change := range breakingChanges(was, mergePackages(current.loadPackages(t))) {
			t.Error(change)
		}
	})
}

// loadPackages loads the types of barnabastest.
func (tr tree) loadPackages(t *testing.T) (all []*types.Package) {
	loaded, err := packages.Load(&packages.Config{Dir: tr.dir, Mode: packages.NeedName | packages.NeedTypes}, "./barnabastest")
	require.NoError(t, err)
	for _, p := range loaded {
		require.Empty(t, p.Errors, "%s of %s", p.PkgPath, tr.name)
		all = append(all, p.Types)
	}
	return all
}

// mergePackages turns packages into one package, whose scope has the names that another module can
// import, such as "Barnabas/barnabastest.Start". The capital letter keeps them exported.
//
// apidiff compares a type of another package by its path and name alone. That is wrong for an
// internal type in an exported signature: a program cannot name it, but can use its fields and
// methods, and pass it from one package to another. In the merged package apidiff treats it like an
// unexported type: it may move or be renamed, must keep its fields and methods, and must remain one
// type wherever it appears.
func mergePackages(all []*types.Package) *types.Package {
	merged := types.NewPackage("", "barnabas")
	for _, p := range all {
		for _, name := range p.Scope().Names() {
			object := p.Scope().Lookup(name)
			importable := object.Exported() && !strings.Contains(p.Path()+"/", "/internal/")
			name = p.Path() + "." + name
			if importable {
				name = strings.ToUpper(name[:1]) + name[1:]
			}
			switch o := object.(type) {
			case *types.TypeName:
				*o = *types.NewTypeName(o.Pos(), merged, name, o.Type()) // in place, for the signatures that use it
			case *types.Const:
				object = types.NewConst(o.Pos(), merged, name, o.Type(), o.Val())
			case *types.Var:
				object = types.NewVar(o.Pos(), merged, name, o.Type())
			case *types.Func:
				object = types.NewFunc(o.Pos(), merged, name, o.Signature())
			}
			if importable {
				merged.Scope().Insert(object)
			}
		}
	}
	return merged
}

func breakingChanges(was, is *types.Package) (messages []string) {
	for _, change := range apidiff.Changes(was, is).Changes {
		if !change.Compatible {
			messages = append(messages, change.Message)
		}
	}
	return messages
}

func TestInternalTypesAreComparedByTheirUse(t *testing.T) {
	const (
		internal = "type T struct{ N int; Next *U }; func (T) M() {}; type U struct{ S string }; func Unreachable() {}"
		returns  = "func Get() (t x.T) { return }"
		takes    = "func Put(x.T) {}"
	)
	for _, c := range []struct {
		name    string
		replace []string
		want    string
	}{
		{"moved and renamed", []string{"T", "V", "U struct", "W struct", "*U", "*W"}, ""},
		{"unreachable function removed", []string{"func Unreachable() {}", ""}, ""},
		{"field removed", []string{"N int;", ""}, "T.N: removed"},
		{"field of a field changed", []string{"S string", "S []byte"}, "U.S: changed from string to []byte"},
		{"method removed", []string{"func (T) M() {};", ""}, "T.M: removed"},
		{"split in two", []string{"Put(x.T)", "Put(x.V)", "type U", "type V T; func (V) M() {}; type U"}, "b.Put: changed"},
		{"function removed", []string{takes, "var _ x.T"}, "b.Put: removed"},
	} {
		t.Run(c.name, func(t *testing.T) {
			edit := strings.NewReplacer(c.replace...).Replace
			changes := breakingChanges(exampleModule(t, "m/internal/old", internal, returns, takes),
				exampleModule(t, "m/internal/new", edit(internal), edit(returns), edit(takes)))
			if c.want == "" {
				assert.Empty(t, changes)
			} else {
				assert.Contains(t, strings.Join(changes, "\n"), c.want)
			}
		})
	}
}

// exampleModule merges an internal package, and the packages m/a and m/b, which import it as x.
func exampleModule(t *testing.T, internalPath, internal, a, b string) *types.Package {
	check := func(path, source string, imported *types.Package) *types.Package {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, path, "package p;"+source, 0)
		require.NoError(t, err)
		p, err := (&types.Config{Importer: onlyImport{imported}}).Check(path, files, []*ast.File{file}, nil)
		require.NoError(t, err)
		return p
	}
	x, imports := check(internalPath, internal, nil), `import x "`+internalPath+`";`
	return mergePackages([]*types.Package{x, check("m/a", imports+a, x), check("m/b", imports+b, x)})
}

type onlyImport struct{ p *types.Package }

func (i onlyImport) Import(string) (*types.Package, error) { return i.p, nil }
