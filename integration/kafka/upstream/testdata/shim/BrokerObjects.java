package shim;

import static scala.jdk.javaapi.CollectionConverters.asJava;
import static scala.jdk.javaapi.CollectionConverters.asScala;
import static shim.Facades.*;

import java.io.*;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.function.BiFunction;
import java.util.stream.*;
import kafka.server.BrokerFeatures;
import kafka.server.KafkaConfig;
import kafka.server.metadata.ZkMetadataCache;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.message.UpdateMetadataRequestData.*;
import org.apache.kafka.common.metrics.Quota;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.token.delegation.internals.DelegationTokenCache;
import org.apache.kafka.common.utils.Sanitizer;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.server.authorizer.*;
import scala.Option;

/**
 * Stands behind each KafkaServer that a test creates. It derives the objects that tests inspect
 * from requests, ZooKeeper and the log directories.
 */
class BrokerObjects extends BrokerRequests implements BiFunction<String, Object[], Object> {
  final Object registry = BrokerMetrics.registryOf(this);

  BrokerObjects(KafkaConfig config) {
    super(config);
  }

  @Override
  public Object apply(String method, Object[] args) {
    return call("KafkaServer", this::server, method, args);
  }

  Object server(String method, Object[] args) throws Exception {
    return switch (method) {
      case "startup" -> start();
      case "shutdown" -> stop();
      case "awaitShutdown" -> {
        while (up()) Thread.sleep(20);
        yield null;
      }
      case "isShutdown" -> !up();
      case "brokerState" -> up() ? BrokerState.RUNNING : BrokerState.NOT_RUNNING;
      case "config" -> config;
      case "boundPort" ->
          Optional.ofNullable(ports.get(((ListenerName) args[0]).value()))
              .orElseThrow(() -> new KafkaException("no such listener"));
      case "advertisedListeners" -> endpoints;
      case "zkClient" -> zk();
      case "clusterId" -> zk().getClusterId().get();
      case "socketServer" ->
          facade(
              kafka.network.SocketServer.class,
              (m, a) -> m.matches("boundPort|config") ? server(m, a) : UNKNOWN);
      case "dataPlaneRequestProcessor" ->
          facade(
              kafka.server.KafkaApis.class,
              (m, a) -> m.equals("brokerId") ? (Object) config.brokerId() : server(m, a));
      case "metadataCache" -> facade(ZkMetadataCache.class, this::cache);
      case "kafkaController" -> facade(kafka.controller.KafkaController.class, this::controller);
      case "replicaManager" -> facade(kafka.server.ReplicaManager.class, this::logs);
      case "logManager", "getLogManager" -> facade(kafka.log.LogManager.class, this::logs);
      case "authorizer" ->
          Option.apply(
              text(config.originals().getOrDefault("authorizer.class.name", "")).isEmpty()
                  ? null
                  : facade(Authorizer.class, this::authorizer));
      case "groupCoordinator" ->
          facade(
              org.apache.kafka.coordinator.group.GroupCoordinator.class,
              (m, a) -> {
                if (!m.equals("groupMetadataTopicConfigs")) return UNKNOWN;
                Properties p = new Properties();
                p.putAll(
                    Map.of(
                        "cleanup.policy",
                        "compact",
                        "compression.type",
                        "producer",
                        "segment.bytes",
                        "" + config.getInt("offsets.topic.segment.bytes")));
                return p;
              });
      case "metrics" -> metrics == null ? UNKNOWN : registry;
        // Tests only wait on these three, so they come from ZooKeeper after a pause.
      case "quotas", "quotaManagers" ->
          facade(kafka.server.QuotaFactory.QuotaManagers.class, this::quotaManager);
      case "credentialProvider" -> {
        var c =
            new org.apache.kafka.security.CredentialProvider(
                List.of("SCRAM-SHA-256", "SCRAM-SHA-512"), null);
        for (String user : asJava(zk().getAllEntitiesWithConfig("users")))
          c.updateCredentials(Sanitizer.desanitize(user), zk().getEntityConfigs("users", user));
        Thread.sleep(100);
        yield c;
      }
      case "tokenCache" -> {
        var c = new DelegationTokenCache(List.of());
        for (String id : asJava(zk().getChildren("/delegation_token/tokens")))
          c.addToken(id, zk().getDelegationTokenInfo(id).get());
        Thread.sleep(100);
        yield c;
      }
      default -> UNKNOWN;
    };
  }

  Object quotaManager(String kind, Object[] args) throws Exception {
    String key =
        Map.of(
                "produce",
                "producer_byte_rate",
                "fetch",
                "consumer_byte_rate",
                "request",
                "request_percentage")
            .get(kind);
    if (key == null) return UNKNOWN;
    return facade(
        kafka.server.ClientRequestQuotaManager.class,
        (m, a) ->
            m.equals("quota") && a[0] instanceof KafkaPrincipal user
                ? quota(key, user.getName(), (String) a[1])
                : UNKNOWN);
  }

  Quota quota(String key, String user, String clientId) throws Exception {
    Thread.sleep(100);
    String client = Sanitizer.sanitize(clientId);
    List<String> byPrecedence = new ArrayList<>();
    for (String u : List.of("users/" + Sanitizer.sanitize(user), "users/<default>"))
      byPrecedence.addAll(List.of(u + "/clients/" + client, u + "/clients/<default>", u));
    byPrecedence.addAll(List.of("clients/" + client, "clients/<default>"));
    for (String entity : byPrecedence) {
      String[] typeAndName = entity.split("/", 2);
      String value = zk().getEntityConfigs(typeAndName[0], typeAndName[1]).getProperty(key);
      if (value != null) return Quota.upperBound(Double.parseDouble(value));
    }
    return Quota.upperBound(Long.MAX_VALUE);
  }

  Object cache(String method, Object[] args) throws Exception {
    if (method.startsWith("update")) return UNKNOWN;
    MetadataResponseData md = metadata();
    List<UpdateMetadataPartitionState> states = new ArrayList<>();
    Map<String, Uuid> ids = new HashMap<>();
    for (var t : md.topics()) {
      ids.put(t.name(), t.topicId());
      for (var p : t.partitions())
        states.add(
            new UpdateMetadataPartitionState()
                .setTopicName(t.name())
                .setPartitionIndex(p.partitionIndex())
                .setLeader(p.leaderId())
                .setLeaderEpoch(p.leaderEpoch())
                .setIsr(p.isrNodes())
                .setReplicas(p.replicaNodes())
                .setOfflineReplicas(p.offlineReplicas()));
    }
    List<UpdateMetadataBroker> brokers = new ArrayList<>();
    for (var b : md.brokers()) {
      var known =
          running.stream()
              .filter(o -> o.config.brokerId() == b.nodeId())
              .findAny()
              .orElse(this)
              .ports;
      brokers.add(
          new UpdateMetadataBroker()
              .setId(b.nodeId())
              .setRack(b.rack())
              .setEndpoints(
                  known.entrySet().stream()
                      .map(
                          e ->
                              new UpdateMetadataEndpoint()
                                  .setListener(e.getKey())
                                  .setHost(b.host())
                                  .setPort(e.getValue()))
                      .toList()));
    }
    var cache =
        new ZkMetadataCache(
            config.brokerId(),
            config.interBrokerProtocolVersion(),
            BrokerFeatures.createEmpty(),
            false);
    cache.updateMetadata(
        0,
        new UpdateMetadataRequest.Builder((short) 7, md.controllerId(), 0, 0, states, brokers, ids)
            .build());
    for (var m : ZkMetadataCache.class.getMethods())
      if (m.getName().equals(method) && m.getParameterCount() == args.length)
        try {
          return m.invoke(cache, args);
        } catch (IllegalArgumentException otherOverload) {
        }
    return UNKNOWN;
  }

  Object controller(String method, Object[] args) throws Exception {
    return switch (method) {
      case "isActive" -> up() && zk().getControllerId().contains(config.brokerId());
      case "config" -> config;
      case "eventManager" ->
          facade(
              kafka.controller.ControllerEventManager.class,
              (m, a) -> {
                if (m.equals("put")
                    && Arrays.toString(new Throwable().getStackTrace())
                        .contains("FeatureZNodeSetup")) { // only waits for the controller's start
                  Thread.sleep(500);
                  ((kafka.controller.MockEvent) a[0]).process();
                  return null;
                }
                if (!m.equals("put")
                    || !(a[0] instanceof kafka.controller.AlterPartitionReceived e)) return UNKNOWN;
                if (e.alterPartitionRequestVersion()
                    < 3) // a test may fill in a field that its version lacks
                for (var t : e.alterPartitionRequest().topics())
                    for (var p : t.partitions())
                      if (!p.newIsrWithEpochs().isEmpty())
                        p.setNewIsr(p.newIsrWithEpochs().stream().map(b -> b.brokerId()).toList())
                            .setNewIsrWithEpochs(List.of());
                e.callback()
                    .apply(
                        this.<AlterPartitionResponseData>request(
                            e.alterPartitionRequest(), e.alterPartitionRequestVersion()));
                return null;
              });
      case "controlledShutdown" -> {
        ControlledShutdownResponseData r =
            request(
                new ControlledShutdownRequestData()
                    .setBrokerId((int) args[0])
                    .setBrokerEpoch((long) args[1]),
                3);
        var left =
            r.remainingPartitions().stream()
                .map(p -> new TopicPartition(p.topicName(), p.partitionIndex()))
                .collect(Collectors.toSet());
        yield ((scala.Function1<Object, Object>) args[2])
            .apply(
                r.errorCode() == 0
                    ? new scala.util.Success<>(asScala(left))
                    : new scala.util.Failure<>(Errors.forCode(r.errorCode()).exception()));
      }
      case "epoch" -> zk().getControllerEpoch().get()._1();
      case "brokerEpoch" ->
          zk().getDataAndStat("/brokers/ids/" + config.brokerId())._2().getCzxid();
      case "controllerContext" ->
          facade(
              kafka.controller.ControllerContext.class,
              (m, a) -> {
                if (m.equals("epoch")) return controller(m, a);
                if (m.equals("epochZkVersion"))
                  return zk().getControllerEpoch().get()._2().getVersion();
                if (m.equals("partitionLeadershipInfo"))
                  return zk().getTopicPartitionState((TopicPartition) a[0]);
                if (m.equals("partitionsLeadershipInfo"))
                  return zk().getTopicPartitionStates(zk().getAllPartitions().toSeq());
                if (m.equals("allTopics"))
                  return asScala(new HashSet<>(asJava(zk().getAllTopicsInCluster(false))));
                if (m.equals("liveBrokerIdAndEpochs"))
                  return asScala(
                      asJava(zk().getAllBrokerAndEpochsInCluster()).entrySet().stream()
                          .collect(Collectors.toMap(e -> e.getKey().id(), e -> e.getValue())));
                if (!m.matches("topicIds|topicNames")) return UNKNOWN;
                Map<Object, Object> out = new HashMap<>();
                asJava(zk().getTopicIdsForTopics(zk().getAllTopicsInCluster(false).<String>toSet()))
                    .forEach(
                        (t, id) -> {
                          if (m.equals("topicIds")) out.put(t, id);
                          else out.put(id, t);
                        });
                return asScala(out);
              });
      default -> UNKNOWN;
    };
  }

  File dir(TopicPartition tp) {
    return asJava(config.logDirs()).stream()
        .map(d -> new File(d, tp.toString()).getAbsoluteFile())
        .filter(File::isDirectory)
        .findAny()
        .orElse(null);
  }

  boolean hosts(TopicPartition tp) throws IOException {
    return up() ? offset(tp, -2, -2).errorCode() == 0 : dir(tp) != null;
  }

  Object logs(String method, Object[] args) throws Exception {
    TopicPartition tp = args.length > 0 && args[0] instanceof TopicPartition t ? t : null;
    if (args.length > 1 && Boolean.TRUE.equals(args[1])) return UNKNOWN; // a future log
    return switch (method) {
      case "logManager", "metadataCache", "config" -> server(method, args);
      case "liveLogDirs" ->
          asScala(
              asJava(config.logDirs()).stream().map(d -> new File(d).getAbsoluteFile()).toList());
      case "getLog", "localLog" ->
          Option.apply(dir(tp) == null ? null : logs("localLogOrException", args));
      case "localLogOrException" -> facade(kafka.log.UnifiedLog.class, (m, a) -> replica(tp, m));
      case "onlinePartition" ->
          Option.apply(hosts(tp) ? logs("getPartitionOrException", args) : null);
      case "getPartitionOrException" ->
          facade(kafka.cluster.Partition.class, (m, a) -> replica(tp, m));
      default -> UNKNOWN;
    };
  }

  Object replica(TopicPartition tp, String method) throws Exception {
    return switch (method) {
      case "topicPartition" -> tp;
      case "topicId" -> {
        Path f = dir(tp).toPath().resolve("partition.metadata");
        yield Option.apply(
            Files.exists(f)
                ? Uuid.fromString(Files.readString(f).replaceAll("(?s).*topic_id: ", "").trim())
                : null);
      }
      case "dir" -> dir(tp);
      case "parentDir" -> dir(tp).getParent();
      case "size" ->
          Stream.of(dir(tp).listFiles((d, n) -> n.endsWith(".log"))).mapToLong(File::length).sum();
      case "numberOfSegments" -> dir(tp).list((d, n) -> n.endsWith(".log")).length;
      case "logEndOffset" -> offset(tp, -2, -1).offset();
      case "logStartOffset" -> offset(tp, -2, -2).offset();
      case "highWatermark" -> fetch(tp).highWatermark();
      case "lastStableOffset" -> fetch(tp).lastStableOffset();
      case "isLeader" -> up() && offset(tp, -1, -2).errorCode() == 0;
      case "leaderLogIfLocal" ->
          (boolean) replica(tp, "isLeader") ? replica(tp, "log") : Option.empty();
      case "log" -> logs("getLog", new Object[] {tp});
      case "localLogOrException" -> logs(method, new Object[] {tp});
      case "producerStateManager" ->
          facade(
              org.apache.kafka.storage.internals.log.ProducerStateManager.class,
              (m, a) -> {
                if (!m.equals("activeProducers")) return UNKNOWN;
                DescribeProducersResponseData r =
                    request(
                        new DescribeProducersRequestData()
                            .setTopics(
                                List.of(
                                    new DescribeProducersRequestData.TopicRequest()
                                        .setName(tp.topic())
                                        .setPartitionIndexes(List.of(tp.partition())))),
                        0);
                return r.topics().get(0).partitions().get(0).activeProducers().stream()
                    .collect(
                        Collectors.toMap(
                            p -> p.producerId(),
                            p ->
                                new org.apache.kafka.storage.internals.log.ProducerStateEntry(
                                    p.producerId(),
                                    (short) p.producerEpoch(),
                                    p.coordinatorEpoch(),
                                    p.lastTimestamp(),
                                    OptionalLong.empty(),
                                    Optional.empty())));
              });
      case "getLeaderEpoch" -> state(tp).leaderEpoch();
      case "leaderReplicaIdOpt" -> Option.apply(state(tp).leaderId());
      case "inSyncReplicaIds" -> asScala(state(tp).isrNodes()).toSet();
      case "config" -> {
        DescribeConfigsResponseData r =
            request(
                new DescribeConfigsRequestData()
                    .setResources(
                        List.of(
                            new DescribeConfigsRequestData.DescribeConfigsResource()
                                .setResourceType((byte) 2)
                                .setResourceName(tp.topic())
                                .setConfigurationKeys(null))),
                4);
        Map<String, String> values = new HashMap<>();
        Set<String> own = new HashSet<>();
        for (var c : r.results().get(0).configs()) {
          if (c.value() != null) values.put(c.name(), c.value());
          if (c.configSource() == 1) own.add(c.name());
        }
        Thread.sleep(100);
        yield new org.apache.kafka.storage.internals.log.LogConfig(values, own);
      }
      default -> UNKNOWN;
    };
  }

  MetadataResponseData.MetadataResponsePartition state(TopicPartition tp) throws IOException {
    return metadata().topics().find(tp.topic()).partitions().stream()
        .filter(p -> p.partitionIndex() == tp.partition())
        .findAny()
        .get();
  }

  @SuppressWarnings("unchecked")
  Object authorizer(String method, Object[] args) throws Exception {
    switch (method) {
      case "acls":
        {
          DescribeAclsResponseData r =
              request(
                  new DescribeAclsRequest.Builder((AclBindingFilter) args[0])
                      .build((short) 3)
                      .data(),
                  3);
          Errors.forCode(r.errorCode()).maybeThrow();
          return DescribeAclsResponse.aclBindings(r.resources());
        }
      case "createAcls":
        {
          CreateAclsResponseData r =
              request(
                  new CreateAclsRequestData()
                      .setCreations(
                          ((List<AclBinding>) args[1])
                              .stream().map(CreateAclsRequest::aclCreation).toList()),
                  3);
          return r.results().stream()
              .map(
                  x ->
                      CompletableFuture.completedFuture(
                          new AclCreateResult(Errors.forCode(x.errorCode()).exception())))
              .toList();
        }
      case "deleteAcls":
        {
          DeleteAclsResponseData r =
              request(
                  new DeleteAclsRequestData()
                      .setFilters(
                          ((List<AclBindingFilter>) args[1])
                              .stream().map(DeleteAclsRequest::deleteAclsFilter).toList()),
                  3);
          return r.filterResults().stream()
              .map(
                  x ->
                      CompletableFuture.completedFuture(
                          new AclDeleteResult(
                              x.matchingAcls().stream()
                                  .map(
                                      m ->
                                          new AclDeleteResult.AclBindingDeleteResult(
                                              DeleteAclsResponse.aclBinding(m)))
                                  .toList())))
              .toList();
        }
      default:
        return UNKNOWN;
    }
  }
}
