package compat

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// source is the product's Go files, without tests, by directory.
type source map[string][]*ast.File

// parse reads the files in a directory of a tree and below it.
func (tr tree) parse(t *testing.T, under string) source {
	src := source{}
	require.NoError(t, filepath.WalkDir(filepath.Join(tr.dir, under), func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, _ := filepath.Rel(tr.dir, path)
		switch name := entry.Name(); {
		case entry.IsDir() && rel != "." && (rel == "integration" || rel == "bench" || name == "testdata" || name[0] == '.'):
			return fs.SkipDir
		case strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go"):
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			src[filepath.Dir(rel)] = append(src[filepath.Dir(rel)], file)
			return err
		}
		return nil
	}))
	return src
}

func (src source) inspect(visit func(dir string, node ast.Node)) {
	for dir, files := range src {
		for _, file := range files {
			ast.Inspect(file, func(node ast.Node) bool {
				visit(dir, node)
				return true
			})
		}
	}
}

func stringOf(node ast.Node) string {
	if literal, ok := node.(*ast.BasicLit); ok && literal != nil && literal.Kind == token.STRING {
		text, _ := strconv.Unquote(literal.Value)
		return text
	}
	return ""
}

// literals are the strings that match a pattern, sorted.
func (src source) literals(pattern string) []string {
	matches, found := regexp.MustCompile(pattern), map[string]bool{}
	src.inspect(func(_ string, node ast.Node) {
		if text := stringOf(node); matches.MatchString(text) {
			found[text] = true
		}
	})
	return slices.Sorted(maps.Keys(found))
}

// mapEntries are the entries of map literals whose key and value match the patterns.
func (src source) mapEntries(keyPattern, valuePattern string) map[string]string {
	key, value, found := regexp.MustCompile(keyPattern), regexp.MustCompile(valuePattern), map[string]string{}
	src.inspect(func(_ string, node ast.Node) {
		if pair, ok := node.(*ast.KeyValueExpr); ok && key.MatchString(stringOf(pair.Key)) && value.MatchString(stringOf(pair.Value)) {
			found[stringOf(pair.Key)] = stringOf(pair.Value)
		}
	})
	return found
}

// fieldValues are the strings that composite literals of a type give to a field.
func (src source) fieldValues(typeName, field string) []string {
	var values []string
	src.inspect(func(_ string, node ast.Node) {
		literal, ok := node.(*ast.CompositeLit)
		if !ok || nameOf(literal.Type) != typeName {
			return
		}
		for _, element := range literal.Elts {
			if pair, ok := element.(*ast.KeyValueExpr); ok && nameOf(pair.Key) == field && stringOf(pair.Value) != "" {
				values = append(values, stringOf(pair.Value))
			}
		}
	})
	return values
}

// nameOf is the name of a type or field, without its package.
func nameOf(expr ast.Expr) string {
	switch e := expr.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	case *ast.StarExpr:
		return nameOf(e.X)
	}
	return ""
}

// packageOf is the directory that declares a type which the files in dir name, or "" if it is of
// another module.
func (src source) packageOf(dir string, typ ast.Expr) string {
	switch e := typ.(type) {
	case *ast.StarExpr:
		return src.packageOf(dir, e.X)
	case *ast.SelectorExpr:
		for _, file := range src[dir] {
			for _, spec := range file.Imports {
				in, own := strings.CutPrefix(stringOf(spec.Path), "barnabas/")
				if own && len(src[in]) > 0 && cmp.Or(spec.Name, src[in][0].Name).Name == nameOf(e.X) {
					return in
				}
			}
		}
		return ""
	}
	return dir
}

// jsonObject is a struct with JSON tags. An anonymous one has no name.
type jsonObject struct {
	dir, name string
	fields    []string // those of embedded structs included
}

func (src source) jsonObjects() []jsonObject {
	names, byName := map[*ast.StructType]string{}, map[string]map[string]*ast.StructType{}
	src.inspect(func(dir string, node ast.Node) {
		if spec, ok := node.(*ast.TypeSpec); ok {
			if s, ok := spec.Type.(*ast.StructType); ok {
				if byName[spec.Name.Name] == nil {
					byName[spec.Name.Name] = map[string]*ast.StructType{}
				}
				names[s], byName[spec.Name.Name][dir] = spec.Name.Name, s
			}
		}
	})
	var fieldsOf func(dir string, s *ast.StructType, depth int) []string
	fieldsOf = func(dir string, s *ast.StructType, depth int) (fields []string) {
		for _, f := range s.Fields.List {
			name, _, _ := strings.Cut(reflect.StructTag(stringOf(f.Tag)).Get("json"), ",")
			if name != "" && name != "-" {
				fields = append(fields, name)
			}
			if name != "" || f.Names != nil || depth > 5 {
				continue
			}
			in := src.packageOf(dir, f.Type)
			if embedded := byName[nameOf(f.Type)][in]; embedded != nil {
				fields = append(fields, fieldsOf(in, embedded, depth+1)...)
			}
		}
		return fields
	}
	var objects []jsonObject
	src.inspect(func(dir string, node ast.Node) {
		if s, ok := node.(*ast.StructType); ok {
			if fields := fieldsOf(dir, s, 0); fields != nil {
				objects = append(objects, jsonObject{dir, names[s], fields})
			}
		}
	})
	return objects
}

// missing returns the items that are in the first list but not in the second.
func missing(was, is []string) []string {
	return slices.DeleteFunc(slices.Clone(was), func(item string) bool { return slices.Contains(is, item) })
}
