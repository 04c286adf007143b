package shim;

import java.io.PrintStream;
import java.lang.reflect.*;
import java.util.*;
import java.util.concurrent.*;
import javassist.ClassPool;
import org.apache.kafka.common.test.ClusterInstance;
import org.apache.kafka.common.test.api.*;
import org.junit.jupiter.api.AfterEach;

/**
 * RunShareTests REGEX CLASS...: runs the matching ClusterTest methods, each on a new cluster, and
 * writes results.tsv as Run does.
 */
public class RunShareTests {
  /** Variants of a test that differ only in configs which Barnabas lacks run once. */
  record Variant(int brokers, Map<String, String> configs) {}

  public static void main(String[] args) throws Exception {
    var utils = ClassPool.getDefault().get("kafka.utils.TestUtils$");
    utils.getDeclaredMethod("ensureConsistentKRaftMetadata").setBody("{}");
    utils.writeFile("classes");
    var results = new PrintStream("results.tsv");
    for (String name : Arrays.copyOfRange(args, 1, args.length))
      for (Method test : Class.forName(name).getMethods()) {
        if (!test.getName().matches(".*(" + args[0] + ").*")) continue;
        for (Variant variant : variants(test)) {
          long began = System.currentTimeMillis();
          String why = run(test, variant);
          results.printf(
              "barnabas\t%s\t%s\t%s\t%d\t%s%n",
              name,
              test.getName(),
              why.isEmpty() ? "pass" : "FAIL",
              System.currentTimeMillis() - began,
              why.replaceAll("\\s+", " "));
        }
      }
    Runtime.getRuntime().halt(0); // tests leave threads behind
  }

  static Set<Variant> variants(Method test) {
    var declared = new ArrayList<>(List.of(test.getAnnotationsByType(ClusterTest.class)));
    for (var several : test.getAnnotationsByType(ClusterTests.class))
      declared.addAll(List.of(several.value()));
    var defaults = test.getDeclaringClass().getAnnotation(ClusterTestDefaults.class);
    Set<Variant> variants = new LinkedHashSet<>();
    for (ClusterTest t : declared) {
      Map<String, String> configs = new TreeMap<>();
      for (var p : defaults.serverProperties()) configs.put(p.key(), p.value());
      for (var p : t.serverProperties()) configs.put(p.key(), p.value());
      configs.remove("group.share.persister.class.name");
      configs.remove("group.share.assignment.interval.ms");
      configs.putIfAbsent("share.coordinator.state.topic.num.partitions", "1");
      configs.putIfAbsent("share.coordinator.state.topic.replication.factor", "1");
      boolean off =
          Arrays.stream(t.features())
              .anyMatch(f -> f.feature().featureName().equals("share.version") && f.version() == 0);
      configs.put(
          "group.coordinator.rebalance.protocols", "classic,consumer" + (off ? "" : ",share"));
      variants.add(new Variant(t.brokers() == 0 ? defaults.brokers() : t.brokers(), configs));
    }
    return variants;
  }

  /** Returns why the test failed, or "". */
  static String run(Method test, Variant variant) {
    System.out.println("=== " + test.getName() + " " + variant);
    try (var cluster = new ShareCluster(test.getName(), variant.configs)) {
      cluster.start(variant.brokers);
      Class<?> type = test.getDeclaringClass();
      Object instance =
          type.getConstructor(ClusterInstance.class)
              .newInstance(Facades.facade(ClusterInstance.class, cluster::invoke));
      var task = new FutureTask<>(() -> test.invoke(instance));
      new Thread(task).start();
      try {
        task.get(5, TimeUnit.MINUTES);
      } finally {
        for (Method m : type.getMethods())
          if (m.isAnnotationPresent(AfterEach.class)) m.invoke(instance);
      }
      return "";
    } catch (Throwable e) {
      e.printStackTrace(System.out);
      while (e.getCause() != null) e = e.getCause();
      return e.toString();
    }
  }
}
