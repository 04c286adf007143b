package topicref_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
)

// A list of internal topics outside the table is what the next topic is forgotten in.
func TestNoCodeHasItsOwnListOfInternalTopics(t *testing.T) {
	const root = "../../.."
	s := source{positions: token.NewFileSet()}
	require.NoError(t, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case path == filepath.Join(root, "integration"), path == filepath.Join(root, "bench"), entry.Name() == "testdata", entry.Name() == ".git":
			if entry.IsDir() {
				return filepath.SkipDir
			}
		case strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go"):
			s.add(t, path, nil)
		}
		return nil
	}))
	require.Greater(t, len(s.files), 500)
	for _, at := range s.lists() {
		t.Errorf("%s lists internal topics: use a column of topicref.InternalTopics, or add one", at)
	}
}

func TestListsOfInternalTopicsAreFound(t *testing.T) {
	for code, isList := range map[string]bool{
		`_ = t == own || t == "__transaction_state"`:                   true,
		`_ = ok && t != names.Offsets && (t != "__share_group_state")`: true,
		`_ = []string{own, "__cluster_metadata"}`:                      true,
		`_ = map[string]int{own: 1, "__transaction_state": 2}`:         true,
		`switch t { case own, "__transaction_state": }`:                true,
		`switch t { case own: a(); case "__transaction_state": b() }`:  false,
		`_ = t == own || u == names.Offsets`:                           false,
		`_ = []string{"about " + own, "about __transaction_state"}`:    false,
	} {
		s := source{positions: token.NewFileSet()}
		s.add(t, "user.go", "package user; const own = names.Offsets; func f() {"+code+"}")
		s.add(t, "names.go", `package names; const Offsets = "__consumer_offsets"`)
		assert.Equal(t, isList, len(s.lists()) > 0, code)
	}
}

// source finds constants by the names of packages, which is exact enough without type checking.
type source struct {
	positions *token.FileSet
	files     []*ast.File
	constants map[string]constant // by package.Name
}

type constant struct {
	pkg   string
	value ast.Expr
}

func (s *source) add(t *testing.T, path string, text any) {
	file, err := parser.ParseFile(s.positions, path, text, parser.SkipObjectResolution)
	require.NoError(t, err)
	s.files = append(s.files, file)
	if s.constants == nil {
		s.constants = map[string]constant{}
	}
	for _, declaration := range file.Decls {
		if group, ok := declaration.(*ast.GenDecl); ok && group.Tok == token.CONST {
			for _, spec := range group.Specs {
				spec := spec.(*ast.ValueSpec)
				for i, value := range spec.Values {
					s.constants[file.Name.Name+"."+spec.Names[i].Name] = constant{file.Name.Name, value}
				}
			}
		}
	}
}

// topics returns the internal topics that an expression is, or compares with.
func (s *source) topics(pkg string, e ast.Expr) []string {
	var named constant
	switch e := e.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(e.Value); err == nil && topicref.Reserved(text) {
			return []string{text}
		}
	case *ast.ParenExpr:
		return s.topics(pkg, e.X)
	case *ast.KeyValueExpr:
		return s.topics(pkg, e.Key)
	case *ast.BinaryExpr:
		if e.Op != token.ADD {
			return append(s.topics(pkg, e.X), s.topics(pkg, e.Y)...)
		}
	case *ast.Ident:
		named = s.constants[pkg+"."+e.Name]
	case *ast.SelectorExpr:
		if from, ok := e.X.(*ast.Ident); ok {
			named = s.constants[from.Name+"."+e.Sel.Name]
		}
	}
	if named.value == nil || named.value == e {
		return nil
	}
	return s.topics(named.pkg, named.value)
}

// lists returns the places of the conditions, cases and literals that name several internal topics.
// A switch with a case for each is none: it calls each topic's own code.
func (s *source) lists() (places []string) {
	for _, file := range s.files {
		ast.Inspect(file, func(node ast.Node) bool {
			var items []ast.Expr
			switch node := node.(type) {
			case *ast.BinaryExpr:
				items = []ast.Expr{node}
			case *ast.CaseClause:
				items = node.List
			case *ast.CompositeLit:
				items = node.Elts
			}
			var topics []string
			for _, item := range items {
				topics = append(topics, s.topics(file.Name.Name, item)...)
			}
			slices.Sort(topics)
			isList := len(slices.Compact(topics)) > 1
			if isList {
				places = append(places, s.positions.Position(node.Pos()).String())
			}
			return !isList
		})
	}
	return places
}
