package config

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"barnabas/config/textfile"
)

// A value may refer to a config provider, as ${provider:key} or ${provider:path:key}, so that
// secrets stay out of the file (KIP-421). Kafka's three providers are supported.
const (
	providersKey      = "config.providers"
	fileProvider      = "org.apache.kafka.common.config.provider.FileConfigProvider"
	directoryProvider = "org.apache.kafka.common.config.provider.DirectoryConfigProvider"
	envProvider       = "org.apache.kafka.common.config.provider.EnvVarConfigProvider"
)

// maxReportedReferences is how many unresolved references an error names.
const maxReportedReferences = 5

var reference = regexp.MustCompile(`\$\{([^:}]*):(?:([^:}]*):)?([^}]*)\}`)

// Resolve returns the configs with their references replaced, and without the config.providers
// keys. A reference to a provider that is not in config.providers is plain text.
//
// A reference that cannot be resolved is an error. Kafka leaves it unchanged, and the literal text
// in the file then becomes the password.
func Resolve(set map[string]string) (map[string]string, error) {
	if err := checkProvidersAllowed(set); err != nil {
		return nil, err
	}
	providers := map[string]provider{}
	files := map[string]map[string]string{}
	for _, name := range SplitList(set[providersKey]) {
		of := func(setting string) string { return strings.TrimSpace(set[providersKey+"."+name+"."+setting]) }
		providers[name] = provider{class: of("class"), paths: SplitList(of("param.allowed.paths")),
			variables: of("param.allowlist.pattern"), files: files}
	}
	resolved := map[string]string{}
	var failed []error
	size := 0
	for _, name := range slices.Sorted(maps.Keys(set)) {
		if name == providersKey || strings.HasPrefix(name, providersKey+".") {
			continue
		}
		value := reference.ReplaceAllStringFunc(set[name], func(text string) string {
			parts := reference.FindStringSubmatch(text)
			p, known := providers[parts[1]]
			if !known || len(failed) > maxReportedReferences {
				return text
			}
			found, err := p.get(parts[2], parts[3])
			size += len(found)
			if size > textfile.Config.Bytes() {
				found, err = "", fmt.Errorf("the references resolve to more than %v, the limit", textfile.Config)
			}
			if err != nil {
				failed = append(failed, &InvalidError{Name: name, Value: text, Reason: err.Error()})
			}
			return found
		})
		// Kafka trims values of every type; a secret's file often ends with a newline.
		resolved[name] = strings.TrimSpace(value)
	}
	if len(failed) > maxReportedReferences {
		failed[maxReportedReferences] = errors.New("and more references that cannot be resolved")
	}
	return resolved, errors.Join(failed...)
}

// provider is one of config.providers.
type provider struct {
	class     string
	paths     []string // allowed.paths; empty allows all
	variables string   // allowlist.pattern; empty allows all

	// files caches the files read so far, by path, because a pipe can be read only once.
	files map[string]map[string]string
}

func (p provider) get(path, key string) (string, error) {
	switch {
	case p.class == envProvider:
		return p.readEnvVariable(path, key)
	case p.class != fileProvider && p.class != directoryProvider:
		return "", fmt.Errorf("the provider's class %q cannot be loaded; the supported ones are %s, %s and %s", p.class,
			fileProvider, directoryProvider, envProvider)
	case !p.mayRead(path):
		return "", errors.New("the path is not among the provider's allowed.paths")
	case p.class == fileProvider:
		return p.readFileProperty(filepath.Clean(path), key)
	case key != filepath.Base(key):
		return "", errors.New("the key is not the name of a file in the directory")
	}
	text, err := textfile.Secret.ReadBytes(filepath.Join(path, key))
	return string(text), err
}

func (p provider) readFileProperty(path, key string) (string, error) {
	if p.files[path] == nil {
		set, err := ReadProperties(path)
		if err != nil {
			return "", err
		}
		p.files[path] = set
	}
	value, found := p.files[path][key]
	if !found {
		return "", errors.New("the file has no such key")
	}
	return value, nil
}

func (p provider) mayRead(path string) bool {
	return len(p.paths) == 0 || slices.ContainsFunc(p.paths, func(allowed string) bool {
		below, err := filepath.Rel(allowed, path)
		return err == nil && filepath.IsLocal(below)
	})
}

func (p provider) readEnvVariable(path, name string) (string, error) {
	if path != "" {
		return "", errors.New("the environment provider takes no path")
	}
	if p.variables != "" {
		allowed, err := regexp.MatchString("^(?:"+p.variables+")$", name)
		if err != nil {
			return "", fmt.Errorf("the provider's allowlist.pattern: %w", err)
		}
		if !allowed {
			return "", errors.New("the variable does not match the provider's allowlist.pattern")
		}
	}
	value, found := os.LookupEnv(name)
	if !found {
		return "", errors.New("the environment has no such variable")
	}
	return value, nil
}
