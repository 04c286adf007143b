package shim;

import static shim.Facades.*;

import java.util.*;
import java.util.stream.Collectors;
import kafka.server.BrokerServer;
import kafka.server.KafkaConfig;
import kafka.testkit.KafkaClusterTestKit;
import kafka.testkit.TestKitNodes;
import kafka.zk.EmbeddedZookeeper;
import org.apache.kafka.server.fault.MockFaultHandler;

/**
 * Stands behind the KRaft cluster that Connect's tests create, with the same brokers and configs.
 */
public class ZooKeeperCluster {
  static final String LISTENER = "EXTERNAL";

  final EmbeddedZookeeper zooKeeper = new EmbeddedZookeeper();
  final List<BrokerObjects> brokers = new ArrayList<>();
  final Map<Integer, BrokerServer> servers = new TreeMap<>();

  public static KafkaClusterTestKit replace(TestKitNodes nodes, Map<String, Object> configs)
      throws Exception {
    var cluster = new ZooKeeperCluster();
    for (int id : nodes.brokerNodes().keySet()) cluster.add(id, configs);
    return facade(KafkaClusterTestKit.class, cluster::invoke);
  }

  void add(int id, Map<String, Object> configs) throws Exception {
    Properties p = new Properties();
    p.put("listeners", LISTENER + "://localhost:0");
    p.put("listener.security.protocol.map", LISTENER + ":PLAINTEXT");
    p.put("inter.broker.listener.name", LISTENER);
    p.putAll(configs);
    p.put("broker.id", "" + id);
    p.put("log.dirs", org.apache.kafka.test.TestUtils.tempDirectory().getPath());
    p.put("zookeeper.connect", "127.0.0.1:" + zooKeeper.port());
    p.computeIfPresent(
        "authorizer.class.name", (key, kraft) -> "kafka.security.authorizer.AclAuthorizer");
    var broker = new BrokerObjects(new KafkaConfig(p, false));
    brokers.add(broker);
    servers.put(id, facade(BrokerServer.class, broker::server));
  }

  Object invoke(String method, Object[] args) throws Exception {
    return switch (method) {
      case "format", "waitForReadyBrokers" -> null;
      case "nonFatalFaultHandler" -> new MockFaultHandler("unused");
      case "brokers" -> servers;
      case "bootstrapServers" ->
          brokers.stream()
              .map(b -> "localhost:" + b.ports.get(LISTENER))
              .collect(Collectors.joining(","));
      case "startup" -> {
        for (var b : brokers) b.start();
        yield null;
      }
      case "close" -> {
        for (var b : brokers) b.stop();
        zooKeeper.shutdown();
        yield null;
      }
      default -> UNKNOWN;
    };
  }
}
