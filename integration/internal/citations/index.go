package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
)

// index has the names that the code of a tree declares or uses, and the comments of that tree.
type index struct {
	names    map[string]bool            // identifiers, and the words of string literals
	members  map[string]map[string]bool // by the name of a type; types of one name share an entry
	embedded map[string][]string        // by the name of a type, the types that it embeds or stands for
	comments []comment
}

type comment struct {
	at   token.Position
	text string
}

var word = regexp.MustCompile(`[A-Za-z_]\w*`)

func readTree(root string) (*index, error) {
	x := &index{names: map[string]bool{}, members: map[string]map[string]bool{}, embedded: map[string][]string{}}
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && path != root && (entry.Name() == "testdata" || strings.HasPrefix(entry.Name(), ".")):
			return filepath.SkipDir
		case strings.HasSuffix(path, ".go"):
			return x.readFile(path)
		}
		return nil
	})
	return x, err
}

func (x *index) readFile(path string) error {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, nil, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	for _, group := range file.Comments {
		for _, c := range group.List {
			x.comments = append(x.comments, comment{files.Position(c.Pos()), c.Text})
		}
	}
	ast.Inspect(file, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.Ident:
			x.names[n.Name] = true
		case *ast.BasicLit:
			for _, w := range word.FindAllString(n.Value, -1) {
				x.names[w] = true
			}
		case *ast.TypeSpec:
			x.addType(n.Name.Name, n.Type)
		case *ast.FuncDecl:
			if n.Recv != nil {
				x.addMember(typeName(n.Recv.List[0].Type), n.Name.Name)
			}
		}
		return true
	})
	return nil
}

func (x *index) addMember(owner, name string) {
	if x.members[owner] == nil {
		x.members[owner] = map[string]bool{}
	}
	x.members[owner][name] = true
}

// addType records the fields or methods of a type. The fields of a nested struct count as the outer
// type's, since comments leave out a lock's name.
func (x *index) addType(name string, definition ast.Expr) {
	x.addMember(name, "")
	var fields *ast.FieldList
	switch t := definition.(type) {
	case *ast.StructType:
		fields = t.Fields
	case *ast.InterfaceType:
		fields = t.Methods
	case *ast.Ident, *ast.SelectorExpr, *ast.IndexExpr:
		x.embedded[name] = append(x.embedded[name], typeName(t))
		return
	default:
		return
	}
	for _, field := range fields.List {
		if len(field.Names) == 0 {
			x.addMember(name, typeName(field.Type))
			x.embedded[name] = append(x.embedded[name], typeName(field.Type))
		}
		for _, member := range field.Names {
			x.addMember(name, member.Name)
		}
		if nested, is := field.Type.(*ast.StructType); is {
			x.addType(name, nested)
		}
	}
}

// typeName returns a type's name without its package, pointer and type arguments.
func typeName(expr ast.Expr) string {
	switch t := expr.(type) {
	case *ast.Ident:
		return t.Name
	case *ast.SelectorExpr:
		return t.Sel.Name
	case *ast.StarExpr:
		return typeName(t.X)
	case *ast.IndexExpr:
		return typeName(t.X)
	case *ast.IndexListExpr:
		return typeName(t.X)
	}
	return ""
}

// hasMember reports whether a type has a field or method, also through the types that it embeds.
func (x *index) hasMember(owner, name string, visited map[string]bool) bool {
	if visited[owner] {
		return false
	}
	visited[owner] = true
	if x.members[owner][name] {
		return true
	}
	for _, inner := range x.embedded[owner] {
		if x.hasMember(inner, name, visited) {
			return true
		}
	}
	return false
}
