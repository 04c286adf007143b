package standalone

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/app/jmx"
	"barnabas/app/jolokia"
	"barnabas/app/node"
	"barnabas/broker"
	"barnabas/config"
	"barnabas/internal/base/preflight"
	"barnabas/zkstate"
)

const checkConnectTimeout = 10 * time.Second

// Check runs the validations of Start that bind and write nothing, with this process's environment.
// With inspect it also connects to ZooKeeper as the broker would, and calls inspect with the
// session.
func Check(ctx context.Context, v *config.Values, inspect func(*zkstate.Client)) *preflight.Report {
	r := &preflight.Report{}
	_, err := consoleAccess(v)
	r.Refuse(preflight.Config, err)
	if v.String("barnabas.console.listener") != "" && len(v.LogDirs()) > 0 {
		cfg, err := consoleConfig(v, r.Log(preflight.Config))
		if err == nil && !cfg.DataDirOptional {
			if _, err = preflight.WritableDir(cfg.DataDir); err != nil {
				err = fmt.Errorf("barnabas.console.data.dir: %w", err)
			}
		}
		r.Refuse(preflight.Config, err)
	}
	var zk *zkstate.Client
	cfg, err := node.StartZooKeeperConfig(v, config.ServerJavaOptions(), r.Log(preflight.ZooKeeper))
	r.Refuse(preflight.ZooKeeper, err)
	if err == nil && inspect != nil {
		if zk = connectReadOnly(ctx, cfg, r); zk != nil {
			defer zk.Close()
			inspect(zk)
		}
	}
	broker.Check(ctx, v, zk, r)
	checkMonitoring(v, r)
	return r
}

func connectReadOnly(ctx context.Context, cfg zkstate.Config, r *preflight.Report) *zkstate.Client {
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	cfg.Reads, cfg.ConnectTimeout, cfg.Log = true, checkConnectTimeout, logrus.NewEntry(quiet)
	zk, err := zkstate.Connect(cfg)
	if err != nil {
		level := preflight.Refused
		if errors.Is(err, zkstate.ErrNoSession) { // it may be reachable only from the broker's host
			level = preflight.Unknown
		}
		r.Add(preflight.ZooKeeper, level, fmt.Sprintf("cannot connect to ZooKeeper at %s: %v", cfg.Servers, err))
		return nil
	}
	// Unlike most znodes, this one is readable only with the brokers' login.
	users := zkstate.EntityTypePath(zkstate.UserEntity)
	if _, err := zk.One(ctx, zkstate.Children(users)); errors.Is(err, zkstate.ErrNoAuth) {
		r.Refuse(preflight.ZooKeeper, fmt.Errorf("ZooKeeper denies access to %s; the broker needs the JAAS file or the key store with Kafka's login", users))
	}
	return zk
}

// checkMonitoring reports what would be served. A broker starts without the parts that cannot work.
func checkMonitoring(v *config.Values, r *preflight.Report) {
	log, options := r.Log(preflight.Monitoring), config.ServerJavaOptions()
	warn := func(message string) { log.Warn(message) }
	info := func(format string, args ...any) {
		r.Add(preflight.Monitoring, preflight.Info, fmt.Sprintf(format, args...))
	}
	if _, err := config.ReadJava(options); err == nil { // otherwise the start is refused
		settings, err := jmx.FromEnvironment(warn)
		if r.JMX = settings != nil || err != nil; err != nil {
			log.Errorf(noJMX, err)
		} else if r.JMX {
			info("JMX would be served on port %d, read-only", settings.Port)
		}
	}
	if settings, err := jolokia.FromJavaOptions(options); err != nil {
		log.Errorf(noJolokia, err)
	} else if settings != nil {
		info("Jolokia would be served at %s, read-only", settings.Address)
	}
	if address, spelling := node.MetricsEndpoint(v, options, log); address != "" {
		info("Prometheus metrics would be served at %s, with the names of the %s rules", address, spelling)
	}
	readers := beanReaders{log: log}
	if err := readers.connectReporter(v, -1); err != nil {
		log.Errorf(noReporter, err)
	} else if readers.reporter != nil {
		readers.reporter.Kafka.Close() // it connects only when it is used
		info("Cruise Control's samples would be produced to %s", readers.reporter.Topic)
	}
	for _, agent := range config.JavaAgents(options) {
		jar, _, _ := strings.Cut(agent, "=") // the arguments may hold a password
		if name := filepath.Base(jar); !node.IsExporter(name) && !strings.Contains(strings.ToLower(name), "jolokia") {
			log.Warnf("The Java agent %s is not loaded", jar)
		}
	}
}
