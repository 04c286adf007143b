package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"gopkg.in/yaml.v3"

	"barnabas/config"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/tools/input/spelling"
	"barnabas/tools/input/units"
	"barnabas/tools/input/yamlfile"
	"barnabas/tools/kafka/connect"
)

// readMirrorFile reads the YAML file of a mirror, and resolves the references to its secrets.
func readMirrorFile(path string) (*mirrorstate.Definition, error) {
	d := &mirrorstate.Definition{}
	err := yamlfile.Read(path, "a mirror's file", func(root *yaml.Node, dir string) error {
		return yamlfile.Mapping(root, yamlfile.Keys{
			"name":               yamlfile.Checked(&d.Name, mirrorstate.ValidateName),
			"source":             func(n *yaml.Node) error { return readMirrorSource(n, dir, &d.Source) },
			"topics":             func(n *yaml.Node) error { return readSelection(n, &d.Topics, CheckTopicPattern) },
			"groups":             func(n *yaml.Node) error { return readSelection(n, &d.Groups, CheckPattern) },
			"acls":               readBool(&d.ACLs),
			"allow-wider-access": readBool(&d.AllowWiderAccess),
			"rate-limit": yamlfile.Checked(new(string), func(text string) (err error) {
				if d.Rate, err = units.Rate(text); err == nil && d.Rate <= 0 {
					err = errors.New("it must be positive; leave it out for no limit")
				}
				return err
			}),
			"replication-factor": yamlfile.Checked(new(string), func(text string) error {
				n, err := strconv.ParseInt(text, 10, 16)
				if d.ReplicationFactor = int16(n); err != nil || n < 1 {
					return fmt.Errorf("%.80q is not a number from 1 to 32767", text)
				}
				return nil
			}),
		})
	})
	switch {
	case err != nil:
		return nil, err
	case d.Name == "", d.Source.BootstrapServers == nil:
		return nil, fmt.Errorf("%s needs the keys name, source and topics", path)
	}
	if err := d.Validate(); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return d, nil
}

func readBool(to *bool) func(*yaml.Node) error {
	return yamlfile.Checked(new(string), func(text string) error {
		text = strings.ToLower(text)
		*to = slices.Contains([]string{"true", "yes", "on"}, text)
		if !*to && !slices.Contains([]string{"false", "no", "off"}, text) {
			return fmt.Errorf("%.80q is neither true nor false", text)
		}
		return nil
	})
}

// readSelection reads include and exclude, or the value of include alone.
func readSelection(n *yaml.Node, to *mirrorstate.Selection, check func(string) error) error {
	patterns := func(list *[]string, n *yaml.Node) error {
		items := n.Content
		if n.Kind != yaml.SequenceNode {
			items = []*yaml.Node{n}
		} else if len(items) == 0 && list == &to.Include {
			return errors.New("the list is empty; to select nothing, exclude '.*'")
		}
		*list = make([]string, len(items))
		for i, item := range items {
			if err := yamlfile.Checked(&(*list)[i], check)(yamlfile.FollowAlias(item)); err != nil {
				return yamlfile.ErrorAt(item, "%v", err)
			}
		}
		return nil
	}
	if n.Kind != yaml.MappingNode {
		return patterns(&to.Include, n)
	}
	return yamlfile.Mapping(n, yamlfile.Keys{
		"include": func(n *yaml.Node) error { return patterns(&to.Include, n) },
		"exclude": func(n *yaml.Node) error { return patterns(&to.Exclude, n) },
	})
}

func CheckPattern(pattern string) error {
	if _, err := regexp.Compile(pattern); err != nil {
		return fmt.Errorf("%.80q is not a regular expression, such as 'orders.*'", pattern)
	}
	return nil
}

// severalNames finds a separator that no topic name has, except in a repetition such as {1,3}.
var severalNames = regexp.MustCompile(`[; ]|,($|[^0-9}])`)

func CheckTopicPattern(pattern string) error {
	if strings.ContainsFunc(pattern, func(r rune) bool { return r > unicode.MaxASCII }) {
		return fmt.Errorf("%+.80q has a character that no topic name has", pattern)
	}
	if severalNames.MatchString(pattern) {
		return fmt.Errorf("%.80q is one pattern; write several as a list, such as [orders, payments]", pattern)
	}
	return CheckPattern(pattern)
}

func readMirrorSource(n *yaml.Node, dir string, to *mirrorstate.Source) error {
	var servers, file string
	own, lines := map[string]string{}, map[string]*yaml.Node{}
	err := yamlfile.Mapping(n, yamlfile.Keys{
		"bootstrap-server": func(n *yaml.Node) (err error) {
			if err = yamlfile.Addresses(&servers)(n); err == nil {
				to.BootstrapServers, err = connect.ParseBootstrap(servers)
			}
			return err
		},
		"command-config": yamlfile.File(&file, dir),
		"properties":     func(n *yaml.Node) error { return readClientProperties(n, own, lines) },
	})
	if err != nil {
		return err
	}
	all := map[string]string{}
	if file != "" {
		if all, err = config.ReadProperties(file); err != nil {
			return err
		}
	}
	if to.BootstrapServers == nil {
		if all["bootstrap.servers"] == "" {
			return errors.New("bootstrap-server is missing")
		} else if to.BootstrapServers, err = connect.ParseBootstrap(all["bootstrap.servers"]); err != nil {
			return err
		}
	}
	// A client's file also has configs such as acks, which mean nothing to a mirror.
	maps.DeleteFunc(all, func(name, _ string) bool {
		return !slices.Contains([]string{"security", "ssl", "sasl", "config"}, strings.Split(name, ".")[0])
	})
	maps.Copy(all, own)
	if to.Properties, err = config.Resolve(WithUsualProviders(all)); err != nil {
		if invalid := (*config.InvalidError)(nil); errors.As(err, &invalid) {
			return yamlfile.ErrorAt(cmp.Or(lines[invalid.Name], n), "%v", invalid)
		}
		return err
	}
	return (&mirrorstate.Definition{Name: "any", Topics: mirrorstate.Selection{Include: []string{".*"}}, Source: *to}).Validate()
}

// WithUsualProviders declares Kafka's config providers, unless the properties declare their own.
// Otherwise ${env:PASSWORD} would be taken for the password.
func WithUsualProviders(properties map[string]string) map[string]string {
	if properties["config.providers"] == "" {
		properties["config.providers"] = "env,file,directory"
		for name, class := range map[string]string{"env": "EnvVar", "file": "File", "directory": "Directory"} {
			properties["config.providers."+name+".class"] = "org.apache.kafka.common.config.provider." + class + "ConfigProvider"
		}
	}
	return properties
}

func readClientProperties(n *yaml.Node, to map[string]string, lines map[string]*yaml.Node) error {
	if n.Kind != yaml.MappingNode {
		return errors.New("expected lines such as `security.protocol: SSL`")
	}
	known := []string{"security.protocol", "sasl.mechanism"}
	for _, k := range config.Broker.Keys() { // a broker has a client's other configs too
		if strings.HasPrefix(k.Name, "ssl.") || strings.HasPrefix(k.Name, "sasl.") {
			known = append(known, k.Name)
		}
	}
	keys := yamlfile.Keys{}
	for pair := range slices.Chunk(n.Content, 2) {
		name := pair[0].Value
		if !slices.Contains(known, name) && !strings.HasPrefix(name, "sasl.oauthbearer.") && !strings.HasPrefix(name, "config.providers") {
			hint := "only security.protocol, ssl.* and sasl.* apply"
			if like := spelling.Closest(name, known); like != nil {
				hint = "did you mean " + like[0] + "?"
			}
			name, _, _ = strings.Cut(name, "=") // what follows may be a password
			return yamlfile.ErrorAt(pair[0], "unknown property %.80q; %s", name, hint)
		}
		keys[name] = func(value *yaml.Node) error {
			var text string
			var err error
			if value.Tag != "!!str" || value.Value != "" { // '' turns off ssl.endpoint.identification.algorithm
				err = yamlfile.Text(&text)(value)
			}
			to[name], lines[name] = text, pair[0]
			return err
		}
	}
	return yamlfile.Mapping(n, keys)
}
