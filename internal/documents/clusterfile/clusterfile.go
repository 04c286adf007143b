// Package clusterfile reads the YAML file of named clusters. The console serves all of them, and
// the native commands select one with --context.
package clusterfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"barnabas/textfile"
	"barnabas/tools/spelling"
)

// Cluster is one entry. File names are resolved against the directory of the clusters file.
type Cluster struct {
	Name           string
	Bootstrap      string
	CommandConfig  string
	ZooKeeper      string
	ZooKeeperTLS   string // as for --zk-tls-config-file
	ZooKeeperJAAS  string // a JAAS file with a Client section
	SchemaRegistry SchemaRegistry
}

// SchemaRegistry is the address and the credentials of a cluster's schema registry.
type SchemaRegistry struct {
	URL, User, Password, PasswordFile string
	CAFile, CertFile, KeyFile         string
}

// JavaOptions returns the Java options for the cluster's ZooKeeper, given those of the environment.
func (c Cluster) JavaOptions(environment string) string {
	if c.ZooKeeperJAAS == "" {
		return environment
	}
	return environment + " -Djava.security.auth.login.config=" + c.ZooKeeperJAAS
}

var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

// CheckName returns an error if name cannot name a cluster. Names appear in URLs and file names.
func CheckName(name string) error {
	if !validName.MatchString(name) {
		return fmt.Errorf("%.80q is not a valid cluster name: use up to 63 letters, digits, '.', '_' and '-', starting with a letter or digit", name)
	}
	return nil
}

// CheckRegistryURL returns an error if address is not the URL of a schema registry. The error does
// not quote the address, which may contain a password.
func CheckRegistryURL(address string) error {
	u, err := url.Parse(address)
	switch {
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
		return errors.New("expected a URL that begins with http:// or https://")
	case u.User != nil:
		return errors.New("the URL contains credentials; set user and password under schema-registry in a clusters file")
	}
	return nil
}

// Path returns file or, if that is "", barnabas/clusters.yaml in the user's config directory.
func Path(file string) (string, error) {
	if file != "" {
		return file, nil
	}
	dir := os.Getenv("XDG_CONFIG_HOME")
	if !filepath.IsAbs(dir) {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("cannot find the clusters file: %w", err)
		}
		dir = filepath.Join(home, ".config")
	}
	return filepath.Join(dir, "barnabas", "clusters.yaml"), nil
}

// Find returns the cluster with the given name. file is as for Path.
func Find(file, name string) (Cluster, error) {
	path, err := Path(file)
	if err != nil {
		return Cluster{}, err
	}
	clusters, err := Read(path)
	if err != nil {
		return Cluster{}, err
	}
	var names []string
	for _, c := range clusters {
		if c.Name == name {
			return c, nil
		}
		names = append(names, c.Name)
	}
	return Cluster{}, fmt.Errorf("%s has no cluster named %.80q, only %s", path, name, textfile.List(names, ", "))
}

// maxBytes keeps the parser's memory small: it needs about 200 bytes per value.
const maxBytes = 256 << 10

// Read returns at least one cluster, in the order of the file.
func Read(path string) ([]Cluster, error) {
	text, err := textfile.YAML.Read(path)
	if err != nil {
		return nil, err
	}
	if len(text) > maxBytes {
		return nil, fmt.Errorf("%s is larger than %d KiB, the limit for a clusters file", path, maxBytes>>10)
	}
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	var clusters []Cluster
	for documents := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var document yaml.Node
		if err := documents.Decode(&document); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, fmt.Errorf("%s: %s", path, textfile.Excerpt(err.Error()))
		}
		switch root := document.Content[0]; {
		case root.Tag == "!!null":
		case clusters != nil:
			return nil, fmt.Errorf("%s, %w", path, errorAt(root, "a second YAML document begins; remove the --- before it"))
		default:
			if clusters, err = readClusters(root, dir); err != nil {
				return nil, fmt.Errorf("%s, %w", path, err)
			}
		}
	}
	if len(clusters) == 0 {
		return nil, fmt.Errorf("%s lists no clusters", path)
	}
	return clusters, nil
}

func readClusters(root *yaml.Node, dir string) (clusters []Cluster, err error) {
	err = readMapping(root, keys{"clusters": func(list *yaml.Node) error {
		if list.Kind != yaml.SequenceNode {
			return errors.New("expected a list, with `- name: NAME` at the start of each cluster")
		}
		for _, entry := range list.Content {
			c, err := readCluster(entry, dir)
			if err != nil {
				return err
			}
			// Names are directory names, and some file systems ignore case.
			if slices.ContainsFunc(clusters, func(other Cluster) bool { return strings.EqualFold(other.Name, c.Name) }) {
				return errorAt(entry, "a second cluster is named %s", c.Name)
			}
			clusters = append(clusters, c)
		}
		return nil
	}})
	return clusters, err
}

func readCluster(entry *yaml.Node, dir string) (c Cluster, err error) {
	err = readMapping(entry, keys{
		"name":                checked(&c.Name, CheckName),
		"bootstrap-server":    addresses(&c.Bootstrap),
		"command-config":      file(&c.CommandConfig, dir),
		"zookeeper":           addresses(&c.ZooKeeper),
		"zk-tls-config-file":  file(&c.ZooKeeperTLS, dir),
		"zk-jaas-config-file": file(&c.ZooKeeperJAAS, dir),
		"schema-registry":     func(n *yaml.Node) error { return readRegistry(n, dir, &c.SchemaRegistry) },
	})
	switch {
	case err != nil:
	case c.Name == "":
		err = errorAt(entry, "the cluster has no name")
	case c.Bootstrap == "":
		err = errorAt(entry, "cluster %s has no bootstrap-server", c.Name)
	case c.ZooKeeper == "" && cmp.Or(c.ZooKeeperTLS, c.ZooKeeperJAAS) != "":
		err = errorAt(entry, "cluster %s has a config file for ZooKeeper, but no zookeeper", c.Name)
	case strings.ContainsAny(c.ZooKeeperJAAS, " \t"):
		err = errorAt(entry, "the path of zk-jaas-config-file must not contain spaces, as in KAFKA_OPTS")
	}
	return c, err
}

func readRegistry(n *yaml.Node, dir string, r *SchemaRegistry) error {
	if n.Kind == yaml.ScalarNode {
		return checked(&r.URL, CheckRegistryURL)(n)
	}
	err := readMapping(n, keys{
		"url": checked(&r.URL, CheckRegistryURL), "user": text(&r.User), "password": text(&r.Password), "password-file": file(&r.PasswordFile, dir),
		"ca-file": file(&r.CAFile, dir), "cert-file": file(&r.CertFile, dir), "key-file": file(&r.KeyFile, dir),
	})
	switch {
	case err != nil:
		return err
	case r.URL == "":
		return errors.New("url is missing")
	case r.Password != "" && r.PasswordFile != "":
		return errors.New("set password or password-file, not both")
	case (r.User == "") != (cmp.Or(r.Password, r.PasswordFile) == ""):
		return errors.New("set both user and a password, or neither")
	case (r.CertFile == "") != (r.KeyFile == ""):
		return errors.New("set both cert-file and key-file, or neither")
	case cmp.Or(r.CAFile, r.CertFile) != "" && !strings.HasPrefix(strings.ToLower(r.URL), "https:"):
		return errors.New("ca-file and cert-file need an https:// URL")
	}
	return nil
}

// lineError is an error that already names its line.
type lineError struct{ error }

func errorAt(n *yaml.Node, format string, args ...any) error {
	return lineError{fmt.Errorf("line %d: %s", n.Line, fmt.Sprintf(format, args...))}
}

// keys are the keys that a mapping may have, each with the reader of its value.
type keys map[string]func(value *yaml.Node) error

func followAlias(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func readMapping(n *yaml.Node, known keys) error {
	names := slices.Sorted(maps.Keys(known))
	n = followAlias(n)
	if n.Kind != yaml.MappingNode {
		return errorAt(n, "expected `key: value` lines with the keys %s", strings.Join(names, ", "))
	}
	seen := map[string]int{}
	for pair := range slices.Chunk(n.Content, 2) {
		key := pair[0]
		read, ok := known[key.Value]
		if !ok {
			if like := spelling.Closest(key.Value, names); like != nil {
				return errorAt(key, "unknown key %.80q; did you mean %s?", key.Value, like[0])
			}
			return errorAt(key, "unknown key %.80q; expected %s", key.Value, strings.Join(names, ", "))
		}
		if line, twice := seen[key.Value]; twice {
			return errorAt(key, "%s is already set on line %d", key.Value, line)
		}
		seen[key.Value] = key.Line
		if err := read(followAlias(pair[1])); errors.As(err, new(lineError)) {
			return err
		} else if err != nil {
			return errorAt(key, "%s: %v", key.Value, err)
		}
	}
	return nil
}

// text reads a value as it is written: the password 012345 is not a number.
func text(to *string) func(*yaml.Node) error {
	return func(n *yaml.Node) error {
		switch {
		case n.Style&yaml.TaggedStyle != 0 && n.Tag != "!!str":
			return errors.New("YAML tags are not supported; put a value that begins with ! in quotes")
		case n.Kind != yaml.ScalarNode:
			return errors.New("expected a single value")
		case n.Tag == "!!null" || n.Value == "":
			return errors.New("the value is empty")
		}
		*to = n.Value
		return nil
	}
}

func checked(to *string, check func(string) error) func(*yaml.Node) error {
	return func(n *yaml.Node) error {
		if err := text(to)(n); err != nil {
			return err
		}
		return check(*to)
	}
}

func file(to *string, dir string) func(*yaml.Node) error {
	return checked(to, func(path string) error {
		if rest, ok := strings.CutPrefix(path, "~/"); ok {
			home, err := os.UserHomeDir()
			*to = filepath.Join(home, rest)
			return err
		}
		if !filepath.IsAbs(path) {
			*to = filepath.Join(dir, path)
		}
		return nil
	})
}

// addresses reads a comma-separated value or a list.
func addresses(to *string) func(*yaml.Node) error {
	return func(n *yaml.Node) error {
		if n.Kind != yaml.SequenceNode {
			return text(to)(n)
		}
		items := make([]string, len(n.Content))
		for i, item := range n.Content {
			if err := text(&items[i])(followAlias(item)); err != nil {
				return err
			}
		}
		*to = strings.Join(items, ",")
		return nil
	}
}
