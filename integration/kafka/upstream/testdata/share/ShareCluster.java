package shim;

import static shim.Facades.*;

import java.lang.ProcessBuilder.Redirect;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.CompletableFuture;
import kafka.network.SocketServer;
import kafka.server.*;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.Cluster;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.controller.Controller;
import org.apache.kafka.coordinator.group.*;
import org.apache.kafka.metadata.LeaderAndIsr;
import org.apache.kafka.metadata.MetadataCache;
import org.apache.kafka.server.IntegrationTestUtils;
import org.apache.kafka.test.TestUtils;

/** Stands behind Kafka 4.4's ClusterInstance with Barnabas's brokers and ZooKeeper. */
class ShareCluster implements AutoCloseable {
  static final int ZOOKEEPER = 9; // its key among the processes
  static int portsUsed; // the network namespace is the run's own

  final int basePort = 20000 + (portsUsed += 10);
  final Path logs, data = Files.createTempDirectory("data");
  final Map<String, String> configs;
  final Map<Integer, Process> processes = new TreeMap<>();
  final Map<Integer, KafkaBroker> brokers = new TreeMap<>();

  ShareCluster(String test, Map<String, String> configs) throws Exception {
    this.configs = configs;
    logs = Files.createTempDirectory(Path.of(""), test);
  }

  String address(int id) {
    return "127.0.0.1:" + (basePort + id);
  }

  void start(int count) throws Exception {
    launch(
        ZOOKEEPER,
        "zookeeper",
        Map.of(
            "dataDir", data + "/zookeeper",
            "clientPortAddress", "127.0.0.1",
            "clientPort", "" + (basePort + ZOOKEEPER)));
    for (int id = 0; id < count; id++) {
      int own = id;
      brokers.put(id, facade(KafkaBroker.class, (method, args) -> broker(own, method)));
      startBroker(id);
    }
  }

  Object startBroker(int id) throws Exception {
    Map<String, String> own = new TreeMap<>(configs);
    own.put("broker.id", "" + id);
    own.put("listeners", "PLAINTEXT://" + address(id));
    own.put("log.dirs", data + "/" + id);
    own.put("zookeeper.connect", address(ZOOKEEPER));
    launch(id, "broker", own);
    return await(c -> c.controller() != null && c.nodeById(id) != null);
  }

  void launch(int id, String command, Map<String, String> own) throws Exception {
    Path file = logs.resolve(id + ".properties");
    Files.write(file, own.entrySet().stream().map(Object::toString).toList());
    processes.put(
        id,
        new ProcessBuilder(System.getProperty("barnabas.binary"), command, "--config", "" + file)
            .redirectErrorStream(true)
            .redirectOutput(Redirect.appendTo(logs.resolve(id + ".log").toFile()))
            .start());
  }

  Cluster metadata(int id) throws Exception {
    return IntegrationTestUtils.<MetadataResponse>connectAndReceive(
            MetadataRequest.Builder.allTopics().build((short) 12), basePort + id)
        .buildCluster();
  }

  Object await(java.util.function.Predicate<Cluster> holds) throws Exception {
    for (int id : brokers.keySet())
      TestUtils.retryOnExceptionWithTimeout(
          120_000, () -> org.junit.jupiter.api.Assertions.assertTrue(holds.test(metadata(id))));
    return null;
  }

  @Override
  public void close() throws Exception {
    for (Process p : processes.values()) p.destroyForcibly().waitFor();
    org.apache.kafka.common.utils.Utils.delete(data.toFile());
  }

  /** Returns an object that has one method. */
  static <T> T having(Class<T> type, String method, Object result) throws Exception {
    return facade(type, (called, args) -> called.equals(method) ? result : UNKNOWN);
  }

  Object invoke(String method, Object[] args) throws Exception {
    return switch (method) {
      case "brokers" -> brokers;
      case "brokerBoundPorts" -> brokers.keySet().stream().map(id -> basePort + id).toList();
      case "clientListener" -> new ListenerName("PLAINTEXT");
      case "bootstrapServers" -> address(0);
      case "admin" -> Admin.create(Map.<String, Object>of("bootstrap.servers", address(0)));
      case "controllerIds" -> Set.of(0);
      case "controllers" -> {
        Cluster c = metadata(0);
        Map<String, Uuid> ids = new HashMap<>();
        for (String topic : c.topics()) ids.put(topic, c.topicId(topic));
        var controller =
            having(Controller.class, "findAllTopicIds", CompletableFuture.completedFuture(ids));
        yield Map.of(0, having(ControllerServer.class, "controller", controller));
      }
      case "waitTopicCreation" ->
          await(c -> args[1].equals(c.partitionCountForTopic((String) args[0])));
      case "startBroker" -> startBroker((int) args[0]);
      case "shutdownBroker" -> {
        processes.get(args[0]).destroy();
        yield processes.get(args[0]).waitFor();
      }
      default -> UNKNOWN;
    };
  }

  Object broker(int id, String method) throws Exception {
    return switch (method) {
      case "config" -> facade(KafkaConfig.class, (m, args) -> config(id, m, args));
      case "metadataCache" -> facade(MetadataCache.class, (m, args) -> cache(id, m, args));
      case "socketServer" -> having(SocketServer.class, "boundPort", basePort + id);
      case "groupCoordinator" ->
          having(
              GroupCoordinator.class,
              "groupMetadataTopicConfigs",
              Map.of("cleanup.policy", "compact"));
      default -> UNKNOWN;
    };
  }

  Object config(int id, String method, Object[] args) throws Exception {
    return switch (method) {
      case "brokerId" -> id;
      case "unstableApiVersionsEnabled" -> false;
      case "getInt" -> Integer.valueOf(configs.get(args[0]));
      case "getShort" -> Short.valueOf(configs.get(args[0]));
      case "groupCoordinatorConfig" ->
          having(GroupCoordinatorConfig.class, "shareGroupAssignmentIntervalMs", 0);
      default -> UNKNOWN;
    };
  }

  Object cache(int id, String method, Object[] args) throws Exception {
    return switch (method) {
      case "numPartitions" ->
          Optional.ofNullable(metadata(id).partitionCountForTopic((String) args[0]));
      case "getLeaderAndIsr" ->
          Optional.ofNullable(
                  metadata(id).leaderFor(new TopicPartition((String) args[0], (int) args[1])))
              .map(leader -> new LeaderAndIsr(leader.id(), List.of(leader.id())));
      default -> UNKNOWN;
    };
  }
}
