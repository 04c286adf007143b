package standalone

import (
	"context"
	"strings"
	"sync"

	"github.com/sirupsen/logrus"

	"barnabas/app/cruisecontrol"
	"barnabas/app/jmx"
	"barnabas/app/jolokia"
	"barnabas/app/node"
	"barnabas/broker"
	"barnabas/broker/metrics"
	"barnabas/broker/metrics/mbean"
	"barnabas/config"
	"barnabas/tools/kafka/connect"
)

// What the start and Check say of a part that is left out.
const (
	noJMX      = "JMX is not served: %v"
	noJolokia  = "Jolokia is not served: %v"
	noReporter = "Cruise Control gets no metrics from this broker: %v"
)

// beanReaders are the parts that read the broker's MBeans. One that cannot work as configured is
// left out with an error in the log, and the broker runs without it.
type beanReaders struct {
	log      *logrus.Entry
	jmx      *jmx.Server
	jolokia  *metrics.Server
	reporter *cruisecontrol.Reporter

	view      *metrics.BeanView
	viewed    chan struct{} // closed when view is set
	cancel    context.CancelFunc
	reporting sync.WaitGroup
}

// openBeanReaders serves the registry's MBeans. It is called before the broker exists.
func openBeanReaders(v *config.Values, registry *metrics.Registry, log *logrus.Entry) node.BeanReaders {
	r := &beanReaders{log: log, viewed: make(chan struct{})}
	if err := r.serveJMX(); err != nil {
		r.log.Errorf(noJMX, err)
	}
	if err := r.serveJolokia(); err != nil {
		r.log.Errorf(noJolokia, err)
	}
	if r.jmx == nil && r.jolokia == nil && !v.ReportsToCruiseControl() {
		return nil
	}
	r.view = metrics.NewBeanView(registry)
	close(r.viewed)
	return r
}

// Attach announces an open JMX port, and connects the reporter.
func (r *beanReaders) Attach(v *config.Values, b *broker.Broker) {
	if r.jmx != nil {
		b.AnnounceJMX(r.jmx.Port())
	}
	if err := r.connectReporter(v, b.ID()); err != nil {
		r.log.Errorf(noReporter, err)
	}
}

func (r *beanReaders) table() *mbean.Table {
	<-r.viewed
	return r.view.Table()
}

func (r *beanReaders) warn(message string) { r.log.Warn(message) }

func (r *beanReaders) serveJMX() error {
	settings, err := jmx.FromEnvironment(r.warn)
	if settings == nil {
		return err
	}
	if r.jmx, err = jmx.Serve(*settings, r.table, r.log); err != nil {
		return err
	}
	r.log.Infof("Serving JMX read-only at service:jmx:rmi:///jndi/rmi://%s/jmxrmi, %s authentication and %s TLS",
		r.jmx.Addr(), withOrWithout(settings.Authenticate != nil), withOrWithout(settings.ObjectTLS))
	return nil
}

func withOrWithout(has bool) string {
	if has {
		return "with"
	}
	return "without"
}

func (r *beanReaders) serveJolokia() error {
	settings, err := jolokia.FromJavaOptions(config.ServerJavaOptions())
	if settings == nil {
		return err
	}
	if r.jolokia, err = metrics.ServeHandler(settings.Address, jolokia.Handler(*settings, r.table), r.log); err != nil {
		return err
	}
	r.log.Infof("Serving Jolokia read-only at http://%s%s/, %s authentication", r.jolokia.Addr(), settings.Context, withOrWithout(settings.User != ""))
	return nil
}

func (r *beanReaders) connectReporter(v *config.Values, brokerID int32) error {
	if !v.ReportsToCruiseControl() {
		return nil
	}
	if others := v.OtherReporters(); len(others) > 0 {
		r.log.Warnf("Java classes cannot be loaded; in metric.reporters, %s has no effect", strings.Join(others, ", "))
	}
	settings, err := cruisecontrol.ReadSettings(v, r.warn)
	if err != nil {
		return err
	}
	client, err := connect.NewClient(settings.Client, settings.Producer...)
	if err != nil {
		return err
	}
	r.reporter = &cruisecontrol.Reporter{Settings: settings, Broker: brokerID, Kafka: client, Beans: r.table, Log: r.log}
	return nil
}

func (r *beanReaders) StartReporting() {
	if r.reporter != nil {
		r.log.Infof("Starting Cruise Control metrics reporter with reporting interval of %d ms, to topic %s",
			r.reporter.Interval.Milliseconds(), r.reporter.Topic)
		var ctx context.Context
		ctx, r.cancel = context.WithCancel(context.Background())
		r.reporting.Go(func() { r.reporter.Run(ctx) })
	}
}

func (r *beanReaders) StopReporting() {
	if r.reporter != nil {
		r.cancel()
		r.reporter.Kafka.Close()
		r.reporting.Wait()
	}
}

func (r *beanReaders) Close() (err error) {
	if r.jmx != nil {
		r.jmx.Close()
	}
	if r.jolokia != nil {
		err = r.jolokia.Close()
	}
	r.view.Close()
	return err
}
