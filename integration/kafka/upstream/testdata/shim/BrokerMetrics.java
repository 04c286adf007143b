package shim;

import static shim.Facades.*;

import com.yammer.metrics.core.Meter;
import com.yammer.metrics.core.MetricsRegistry;
import java.io.*;
import java.net.URL;
import java.util.*;
import java.util.concurrent.Callable;
import java.util.stream.*;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.metrics.*;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;

/** Serves the metrics that tests read in the broker's JVM from the brokers' /metrics. */
class BrokerMetrics {
  /** Returns the values of a metric's series that have all these label values. */
  static DoubleStream scrape(BrokerProcess broker, String metric, Collection<String> labelValues) {
    try (var in = new URL("http://" + broker.metrics + "/metrics").openStream()) {
      return new String(in.readAllBytes())
          .lines()
          .filter(line -> line.startsWith(metric + " ") || line.startsWith(metric + "{"))
          .filter(
              line ->
                  labelValues.stream().allMatch(v -> v.isEmpty() || line.contains('"' + v + '"')))
          .mapToDouble(line -> Double.parseDouble(line.substring(line.lastIndexOf(' '))));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  static DoubleStream scrapeAll(String metric, String... labelValues) {
    return BrokerProcess.running.stream()
        .flatMapToDouble(b -> scrape(b, metric, List.of(labelValues)));
  }

  /** Fills the registry that all brokers of a JVM share. */
  static void registerMeters() throws Exception {
    register(
        "kafka.controller:type=ControllerStats",
        "UncleanLeaderElectionsPerSec",
        "",
        () -> {
          Thread.sleep(1500); // the controller publishes its counts a moment later
          return scrapeAll("kafka_controller_controllerstats_uncleanleaderelections_total").sum();
        });
    for (String api : List.of("Produce", "FetchConsumer"))
      register(
          "kafka.network:type=RequestMetrics",
          "ThrottleTimeMs",
          ",request=" + api,
          () -> scrapeAll("kafka_network_requestmetrics_throttletimems", api).max().orElse(0));
  }

  @SuppressWarnings("unchecked")
  static void register(String type, String name, String tags, Callable<Double> value)
      throws Exception {
    var all = MetricsRegistry.class.getDeclaredField("metrics");
    all.setAccessible(true);
    ((Map<Object, Object>) all.get(KafkaYammerMetrics.defaultRegistry()))
        .put(
            new com.yammer.metrics.core.MetricName(
                "shim", "shim", name, null, type + ",name=" + name + tags),
            facade(
                Meter.class,
                (m, a) -> m.equals("count") ? (Object) Math.round(value.call()) : null));
  }

  /** Returns a broker's own registry, in which the metrics of quotas can be looked up. */
  static Metrics registryOf(BrokerProcess broker) {
    return new Metrics() {
      @Override
      @SuppressWarnings("unchecked")
      public Map<MetricName, KafkaMetric> metrics() {
        return (Map<MetricName, KafkaMetric>)
            java.lang.reflect.Proxy.newProxyInstance(
                null,
                new Class<?>[] {Map.class},
                (self, method, args) ->
                    call(
                        "Metrics",
                        (m, a) ->
                            m.equals("get") ? recentMetric(broker, (MetricName) a[0]) : UNKNOWN,
                        method.getName(),
                        args));
      }
    };
  }

  record Reading(long at, Object metric) {}

  static final Map<List<Object>, Reading> readings = new HashMap<>();

  /** Tests read a metric after each record. A scrape each time would keep them below their quota. */
  static Object recentMetric(BrokerProcess broker, MetricName name) throws InterruptedException {
    Thread.sleep(1); // they also poll it without a pause
    List<Object> key = List.of(broker, name);
    if (!readings.containsKey(key) || System.currentTimeMillis() - readings.get(key).at > 100) {
      Object metric = quotaMetric(broker, name);
      readings.put(key, new Reading(System.currentTimeMillis(), metric));
    }
    return readings.get(key).metric;
  }

  static Object quotaMetric(BrokerProcess broker, MetricName name) {
    List<String> labelValues = new ArrayList<>(name.tags().values());
    labelValues.add(name.group());
    DoubleStream values =
        switch (name.name()) {
          case "throttle-time" -> scrape(broker, "kafka_server_quota_throttle_time", labelValues);
          case "exempt-request-time" ->
              scrape(broker, "kafka_server_request_exempt_request_time", List.of());
          default -> null;
        };
    if (values == null) return UNKNOWN;
    double value = values.findAny().orElse(Double.NaN);
    return new KafkaMetric(
        new Object(), name, (Measurable) (config, now) -> value, new MetricConfig(), Time.SYSTEM);
  }
}
