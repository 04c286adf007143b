package day

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/stretchr/testify/require"
	"gopkg.in/yaml.v3"

	entrypoint "barnabas/app/container"
	"barnabas/integration/cluster"
	"barnabas/integration/internal/alerting"
)

// service is an entry of the compose file.
type service struct {
	Image          string
	Environment    map[string]string
	Ports, Volumes []string
}

// project is the cluster of docker-compose.yml. Its variables are used as they are, except that
// each address becomes a free port on loopback.
type project struct {
	*machine
	prefix    string // of the containers' names
	link      *link  // nil without a standby
	services  map[string]service
	addresses map[string]string // by SERVICE:PORT
	zooKeeper *container
	brokers   []*container
	lastID    int              // the highest broker id so far
	scraped   alerting.Samples // after the last chore
}

func newProject(m *machine, prefix string, brokerImage image) *project {
	text, err := os.ReadFile("../../../docker-compose.yml")
	require.NoError(m.t, err)
	var file struct{ Services map[string]service }
	require.NoError(m.t, yaml.Unmarshal(text, &file))
	p := &project{machine: m, prefix: prefix, services: file.Services, addresses: map[string]string{}}
	p.zooKeeper = p.newZooKeeper(prefix + "zookeeper")
	for _, name := range slices.Sorted(maps.Keys(p.services)) {
		if s := p.services[name]; name != "zookeeper" {
			require.Equal(m.t, "barnabas", s.Image, "the day does not know the service %s", name)
			require.Equal(m.t, []string{name + ":" + volumePath}, s.Volumes, "the day mounts one volume")
			p.brokers = append(p.brokers, m.create(prefix+name, brokerImage, p.environment(name, prefix+name)))
		}
	}
	p.lastID = len(p.brokers)
	return p
}

func (p *project) newZooKeeper(name string) *container {
	return p.create(name, zooKeeperImage(p.address(name, "2181")), p.services["zookeeper"].Environment)
}

// newBroker copies the first broker's service, with the next id.
func (p *project) newBroker() *container {
	p.lastID++
	first, name := p.brokers[0], fmt.Sprint("broker", p.lastID)
	env := p.environment("broker1", name)
	env["KAFKA_BROKER_ID"], env["KAFKA_ZOOKEEPER_CONNECT"] = strconv.Itoa(p.lastID), first.env["KAFKA_ZOOKEEPER_CONNECT"]
	if protocols := first.env[protocolsVariable]; protocols != "" {
		env[protocolsVariable] = protocols
	}
	b := p.create(name, first.image, env)
	if p.link != nil {
		p.attach(b)
	}
	p.brokers = append(p.brokers, b)
	return b
}

func brokerID(b *container) string { return b.env["KAFKA_BROKER_ID"] }

func numericID(b *container) int32 {
	id, err := strconv.ParseInt(brokerID(b), 10, 32)
	require.NoError(b.t, err)
	return int32(id)
}

func (p *project) broker(id int32) *container {
	return p.brokers[slices.IndexFunc(p.brokers, func(b *container) bool { return numericID(b) == id })]
}

func (p *project) brokersBut(b *container) []*container {
	return slices.DeleteFunc(slices.Clone(p.brokers), func(other *container) bool { return other == b })
}

var hostAndPort = regexp.MustCompile(`[\w.]*:\d+`)

// environment returns the variables of a service, for the container with the given name.
func (p *project) environment(serviceName, name string) map[string]string {
	// The entry point chooses this directory by the image's files, which these containers lack.
	s, env := p.services[serviceName], map[string]string{"KAFKA_LOG_DIRS": volumePath + "/logs"}
	env["KAFKA_BARNABAS_METRICS_LISTENER"] = p.address(name, "metrics")
	for variable, value := range s.Environment {
		env[variable] = hostAndPort.ReplaceAllStringFunc(value, func(address string) string {
			switch host, port, _ := strings.Cut(address, ":"); host {
			case "", "0.0.0.0", serviceName:
				return p.address(name, port)
			case "localhost":
				i := slices.IndexFunc(s.Ports, func(published string) bool { return strings.Contains(":"+published, ":"+port+":") })
				require.NotEqual(p.t, -1, i, "%s does not publish port %s", serviceName, port)
				return p.address(name, s.Ports[i][strings.LastIndex(s.Ports[i], ":")+1:])
			default:
				return p.address(p.prefix+host, port)
			}
		})
	}
	return env
}

func (p *project) address(name, port string) string {
	key := name + ":" + port
	if p.addresses[key] == "" {
		p.addresses[key] = cluster.FreeAddr(p.t)
	}
	return p.addresses[key]
}

func (p *project) zooKeeperAddress() string { return p.address(p.zooKeeper.name, "2181") }

func (p *project) seeds() (addresses []string) {
	for _, b := range p.brokers {
		addresses = append(addresses, p.address(b.name, "9092"))
	}
	return addresses
}

func (p *project) bootstrap() string { return strings.Join(p.seeds(), ",") }

func (p *project) servers() []*container { return append(slices.Clone(p.brokers), p.zooKeeper) }

// startZooKeeper returns when the service's health check would pass.
func (p *project) startZooKeeper() {
	start(p.zooKeeper)
	cluster.Eventually(p.t, patience, func() error { return entrypoint.ZooKeeperServes(p.zooKeeperAddress(), nil) })
}

// up and down keep the order of depends_on.
func (p *project) up() {
	p.startZooKeeper()
	start(p.brokers...)
}

func (p *project) down() {
	stop(p.brokers...)
	stop(p.zooKeeper)
}
