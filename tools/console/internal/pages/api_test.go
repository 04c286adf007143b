package pages_test

import (
	"cmp"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/console/internal/consoletest"
	"barnabas/tools/console/internal/pages"
)

// jsonFields lists the names of the JSON fields in a type, at any depth.
func jsonFields(typ reflect.Type) (names []string) {
	switch typ.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return jsonFields(typ.Elem())
	case reflect.Struct:
		for field := range typ.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			switch {
			case field.Anonymous && name == "":
				names = append(names, jsonFields(field.Type)...)
			case field.IsExported() && name != "-":
				names = append(append(names, cmp.Or(name, field.Name)), jsonFields(field.Type)...)
			}
		}
	}
	return names
}

func TestTheAPIIsDocumented(t *testing.T) {
	text, err := os.ReadFile("../../../../docs/reference/api.md")
	require.NoError(t, err)
	for _, route := range regexp.MustCompile(`/api/v1/\w+`).FindAllString(string(text), -1) {
		assert.Contains(t, pages.API, route, "docs/reference/api.md names a route that does not exist")
	}
	console := consoletest.Serve(t, consoletest.NewFake(), nil).Console
	for route, serve := range pages.API {
		_, section, found := strings.Cut(string(text), "\n## GET "+route+"\n")
		require.True(t, found, "docs/reference/api.md has no section on %s", route)
		section, _, _ = strings.Cut(section, "\n## ")
		document, _, err := serve(t.Context(), console)
		require.NoError(t, err, route)
		fields := jsonFields(reflect.TypeOf(document))
		require.Contains(t, fields, "version", route) // described once, for all routes
		for _, name := range fields {
			assert.True(t, name == "version" || strings.Contains(section, "`"+name+"`"), "docs/reference/api.md lacks the field %s of %s", name, route)
		}
	}
}
