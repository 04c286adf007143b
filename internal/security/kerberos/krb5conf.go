package kerberos

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	krb5 "github.com/jcmturner/gokrb5/v8/config"

	"barnabas/config/textfile"
)

// readKrb5Conf reads krb5.conf.
func readKrb5Conf(file string) (*krb5.Config, error) {
	var text strings.Builder
	if err := expandIncludes(&text, file, 0); err != nil {
		return nil, err
	}
	var conf *krb5.Config
	err := withPanicAsError(func() (err error) {
		conf, err = krb5.NewFromString(text.String())
		return err
	})
	if unsupported := (krb5.UnsupportedDirective{}); errors.As(err, &unsupported) {
		// The rest of the file is usable despite an unsupported directive.
		err = nil
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return conf, nil
}

const maxIncludes = 8 // the maximum nesting depth of include directives

// includedFileName matches the names of the files that an includedir directive reads. Other files
// are backups left by editors and package managers.
var includedFileName = regexp.MustCompile(`^([A-Za-z0-9_-]+|[^.].*\.conf)$`)

// expandIncludes appends a file to out with its include and includedir directives expanded, which
// the library ignores.
func expandIncludes(out *strings.Builder, file string, depth int) error {
	if depth > maxIncludes {
		return fmt.Errorf("%s: includes are nested too deeply", file)
	}
	text, err := textfile.Krb5Conf.ReadBytes(file)
	if err != nil {
		return err
	}
	if out.Len()+len(text) > textfile.Krb5Conf.Bytes() {
		return fmt.Errorf("%s: the Kerberos config with its includes is larger than %v", file, textfile.Krb5Conf)
	}
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		switch {
		case len(words) == 2 && words[0] == "include":
			err = expandIncludes(out, words[1], depth+1)
		case len(words) == 2 && words[0] == "includedir":
			err = includeFolder(out, words[1], depth+1)
		default:
			out.WriteString(strings.TrimRight(line, "\r\n") + "\n")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func includeFolder(out *strings.Builder, folder string, depth int) error {
	entries, err := os.ReadDir(folder)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, e := range entries { // the entries are sorted by name
		if !e.IsDir() && includedFileName.MatchString(e.Name()) {
			if err := expandIncludes(out, filepath.Join(folder, e.Name()), depth); err != nil {
				return err
			}
		}
	}
	return nil
}

// requestSupportedTypes changes conf so that the client requests exactly the encryption types that
// this package supports. Those listed in krb5.conf come first, in the file's order, followed by the
// rest.
func requestSupportedTypes(conf *krb5.Config) {
	for _, list := range []*[]int32{&conf.LibDefaults.DefaultTktEnctypeIDs, &conf.LibDefaults.DefaultTGSEnctypeIDs} {
		*list = slices.DeleteFunc(*list, func(t int32) bool { return !isSupportedType(t) })
		for _, t := range supportedTypes {
			if !slices.Contains(*list, t) {
				*list = append(*list, t)
			}
		}
	}
}
