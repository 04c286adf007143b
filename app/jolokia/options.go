package jolokia

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"barnabas/config"
	"barnabas/config/textfile"
)

// Settings say where Jolokia is served, and to whom.
type Settings struct {
	Address        string // host:port
	Context        string // the path, without a slash at its end
	User, Password string // both empty: no login is required
}

// harmless are the agent's options that do not restrict access. Any other that is not applied keeps
// the port closed.
var harmless = strings.Fields(`agentId agentDescription backlog executor threadNr threadNamePrefix lazy debug debugMaxEntries
	historyMaxEntries logHandlerClass logHandlerName discoveryEnabled discoveryAgentUrl multicastGroup multicastPort realm
	includeStackTrace serializeException allowErrorDetails allowDnsReverseLookup mimeType streaming detectorOptions
	disableDetectors mbeanQualifier maxDepth maxCollectionSize maxObjects`)

// defaults are the values with which further options restrict nothing.
var defaults = map[string]string{"protocol": "http", "authMode": "basic", "useSslClientAuthentication": "false", "canonicalNaming": "true"}

// FromJavaOptions reads the -javaagent option of Jolokia's JVM agent. It returns nil if there is
// none, and an error if the option asks for a restriction that cannot be applied.
func FromJavaOptions(javaOptions string) (*Settings, error) {
	for _, agent := range config.JavaAgents(javaOptions) {
		jar, arguments, _ := strings.Cut(agent, "=")
		if !strings.Contains(strings.ToLower(filepath.Base(jar)), "jolokia") {
			continue
		}
		options, err := readOptions(arguments, javaOptions)
		if err != nil {
			return nil, err
		}
		return settingsOf(options)
	}
	return nil, nil
}

var (
	optionPattern = regexp.MustCompile(`(?:\\.|[^,\\])+`) // up to a comma that is not escaped
	escaped       = regexp.MustCompile(`\\(.)`)
)

// readOptions merges the file of the option config, the agent's arguments, and the jolokia.* system
// properties and JOLOKIA_* variables through which Jolokia 2 can be given a login or a policy too.
func readOptions(arguments, javaOptions string) (map[string]string, error) {
	given := map[string]string{}
	for i, option := range optionPattern.FindAllString(arguments, -1) {
		name, value, found := strings.Cut(escaped.ReplaceAllString(option, "$1"), "=")
		if !found { // not quoted: it may be a part of a password
			return nil, fmt.Errorf("argument %d of the agent is not NAME=VALUE", i+1)
		}
		given[name] = value
	}
	options := map[string]string{}
	for _, name := range []string{"user", "password", "policyLocation", "restrictorClass", "authMode", "authClass"} {
		variable := "JOLOKIA_" + strings.ToUpper(regexp.MustCompile(`[A-Z]`).ReplaceAllString(name, "_$0"))
		if value := cmp.Or(config.JavaProperty(javaOptions, "jolokia."+name), os.Getenv(variable)); value != "" {
			options[name] = value
		}
	}
	if file := given["config"]; file != "" {
		inFile, err := textfile.ReadProperties(file)
		if err != nil {
			return nil, fmt.Errorf("config: %w", err)
		}
		maps.Copy(options, inFile)
	}
	maps.Copy(options, given)
	return options, nil
}

func settingsOf(options map[string]string) (*Settings, error) {
	for _, name := range slices.Sorted(maps.Keys(options)) {
		value := strings.TrimSpace(options[name])
		switch name {
		case "host", "port", "agentContext", "user", "password", "config":
			if strings.Contains(value, "${") || strings.HasPrefix(value, "[[") && strings.HasSuffix(value, "]]") {
				return nil, fmt.Errorf("%s: placeholders and encrypted values are not supported; give the value itself", name)
			}
		default:
			if !slices.Contains(harmless, name) && !strings.EqualFold(value, defaults[name]) {
				return nil, fmt.Errorf("the option %.100s cannot be applied; only plain HTTP with user and password is supported", name)
			}
		}
	}
	_, hasUser := options["user"]
	_, hasPassword := options["password"]
	if (hasUser || hasPassword) && (options["user"] == "" || options["password"] == "") {
		return nil, errors.New("user and password must both be set")
	}
	port := cmp.Or(strings.TrimSpace(options["port"]), "8778")
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return nil, fmt.Errorf("port: %.100q is not a port", port)
	}
	host := cmp.Or(strings.Trim(options["host"], "[] "), "localhost")
	if host == "*" {
		host = ""
	}
	context := path.Clean("/" + cmp.Or(strings.TrimSpace(options["agentContext"]), "jolokia"))
	return &Settings{
		Address: net.JoinHostPort(host, port), Context: strings.TrimSuffix(context, "/"),
		User: options["user"], Password: options["password"],
	}, nil
}
