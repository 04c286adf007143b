// Package clusterfile reads the YAML file of named clusters. The console serves all of them, and
// the native commands select one with --context.
package clusterfile

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"gopkg.in/yaml.v3"

	"barnabas/config/textfile"
	"barnabas/tools/input/yamlfile"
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

var validName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)
})

// CheckName returns an error if name cannot name a cluster. Names appear in URLs and file names.
func CheckName(name string) error {
	if !validName().MatchString(name) {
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

// Read returns at least one cluster, in the order of the file.
func Read(path string) (clusters []Cluster, err error) {
	err = yamlfile.Read(path, "a clusters file", func(root *yaml.Node, dir string) (err error) {
		clusters, err = readClusters(root, dir)
		return err
	})
	if err != nil {
		return nil, err
	} else if len(clusters) == 0 {
		return nil, fmt.Errorf("%s lists no clusters", path)
	}
	return clusters, nil
}

func readClusters(root *yaml.Node, dir string) (clusters []Cluster, err error) {
	err = yamlfile.Mapping(root, yamlfile.Keys{"clusters": func(list *yaml.Node) error {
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
				return yamlfile.ErrorAt(entry, "a second cluster is named %s", c.Name)
			}
			clusters = append(clusters, c)
		}
		return nil
	}})
	return clusters, err
}

func readCluster(entry *yaml.Node, dir string) (c Cluster, err error) {
	err = yamlfile.Mapping(entry, yamlfile.Keys{
		"name":                yamlfile.Checked(&c.Name, CheckName),
		"bootstrap-server":    yamlfile.Addresses(&c.Bootstrap),
		"command-config":      yamlfile.File(&c.CommandConfig, dir),
		"zookeeper":           yamlfile.Addresses(&c.ZooKeeper),
		"zk-tls-config-file":  yamlfile.File(&c.ZooKeeperTLS, dir),
		"zk-jaas-config-file": yamlfile.File(&c.ZooKeeperJAAS, dir),
		"schema-registry":     func(n *yaml.Node) error { return readRegistry(n, dir, &c.SchemaRegistry) },
	})
	switch {
	case err != nil:
	case c.Name == "":
		err = yamlfile.ErrorAt(entry, "the cluster has no name")
	case c.Bootstrap == "":
		err = yamlfile.ErrorAt(entry, "cluster %s has no bootstrap-server", c.Name)
	case c.ZooKeeper == "" && cmp.Or(c.ZooKeeperTLS, c.ZooKeeperJAAS) != "":
		err = yamlfile.ErrorAt(entry, "cluster %s has a config file for ZooKeeper, but no zookeeper", c.Name)
	case strings.ContainsAny(c.ZooKeeperJAAS, " \t"):
		err = yamlfile.ErrorAt(entry, "the path of zk-jaas-config-file must not contain spaces, as in KAFKA_OPTS")
	}
	return c, err
}

func readRegistry(n *yaml.Node, dir string, r *SchemaRegistry) error {
	if n.Kind == yaml.ScalarNode {
		return yamlfile.Checked(&r.URL, CheckRegistryURL)(n)
	}
	err := yamlfile.Mapping(n, yamlfile.Keys{
		"url": yamlfile.Checked(&r.URL, CheckRegistryURL), "user": yamlfile.Text(&r.User), "password": yamlfile.Text(&r.Password), "password-file": yamlfile.File(&r.PasswordFile, dir),
		"ca-file": yamlfile.File(&r.CAFile, dir), "cert-file": yamlfile.File(&r.CertFile, dir), "key-file": yamlfile.File(&r.KeyFile, dir),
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
