import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.Stores;

/** Each line of the input is COMMAND BOOTSTRAP [ARGUMENT...], and gets one line: the result or the error. */
public class Clients {
    private static final TopicPartition ORDERS = new TopicPartition("orders", 0);
    private static KafkaStreams app;
    private static Future<String> tail;
    private static final Set<String> tailed = ConcurrentHashMap.newKeySet();

    public static void main(String[] args) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            try {
                System.out.println(run(line.split(" ")));
            } catch (Exception e) {
                System.out.println(e.toString().replace('\n', ' '));
            }
        }
        Runtime.getRuntime().halt(0);
    }

    private static String run(String[] words) throws Exception {
        var configs = new Properties();
        configs.putAll(Map.of("bootstrap.servers", words[1], "enable.metrics.push", false, "isolation.level", "read_committed",
            "default.api.timeout.ms", 240000, "max.block.ms", 240000, "fetch.max.wait.ms", 200));
        switch (words[0]) {
            case "produce" -> {
                configs.putAll(Map.of("enable.idempotence", true, "delivery.timeout.ms", Integer.MAX_VALUE));
                try (var producer = new KafkaProducer<>(configs, new StringSerializer(), new StringSerializer())) {
                    producer.send(new ProducerRecord<>(words[2], words[3])).get();
                }
            }
            case "consume" -> {
                configs.putAll(Map.of("group.id", words[2], "auto.offset.reset", "earliest", "enable.auto.commit", false));
                return consume(configs, words[3]);
            }
            case "start-tail" -> { // Returns at the first value, and reads on to the second. A truncation is an exception.
                configs.putAll(Map.of("auto.offset.reset", "none", "metadata.max.age.ms", 500));
                tail = Executors.newSingleThreadExecutor().submit(() -> consume(configs, words[3]));
                while (!tailed.contains(words[2]) && !tail.isDone()) Thread.sleep(20);
            }
            case "await-tail" -> {
                return tail.get();
            }
            case "start-streams" -> startStreams(configs);
            case "stop-streams" -> app.close();
            default -> throw new IllegalArgumentException(words[0]);
        }
        return "ok";
    }

    /** Returns the values of orders up to the given one. A group commits the offset after that. */
    private static String consume(Properties configs, String last) {
        boolean inGroup = configs.containsKey("group.id");
        try (var consumer = new KafkaConsumer<>(configs, new StringDeserializer(), new StringDeserializer())) {
            if (inGroup) {
                consumer.subscribe(List.of(ORDERS.topic()));
            } else {
                consumer.assign(List.of(ORDERS));
                consumer.seek(ORDERS, 0);
            }
            for (var values = new StringJoiner(" "); ; ) {
                for (var r : consumer.poll(Duration.ofSeconds(1))) {
                    values.add(r.value());
                    if (!inGroup) tailed.add(r.value());
                    if (r.value().equals(last)) {
                        if (inGroup) consumer.commitSync(Map.of(ORDERS, new OffsetAndMetadata(r.offset() + 1, r.leaderEpoch(), "")));
                        return values.toString();
                    }
                }
            }
        }
    }

    /** Numbers the orders exactly once. The count is in memory, so each start restores it from the changelog. */
    private static void startStreams(Properties configs) throws Exception {
        var builder = new StreamsBuilder();
        builder.<String, String>stream(ORDERS.topic()).groupBy((key, order) -> "all")
            .aggregate(() -> "0", (key, order, last) -> (Integer.parseInt(last.split(":")[0]) + 1) + ":" + order,
                Materialized.<String, String>as(Stores.inMemoryKeyValueStore("numbers")).withCachingDisabled())
            .toStream().to("numbered");
        configs.putAll(Map.of("application.id", "till", "processing.guarantee", "exactly_once_v2", "transaction.timeout.ms", 120000,
            "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class,
            "state.dir", Files.createTempDirectory("state").toString(), "internal.leave.group.on.close", true,
            "repartition.purge.interval.ms", 1000));
        app = new KafkaStreams(builder.build(), configs);
        app.setUncaughtExceptionHandler(e -> StreamThreadExceptionResponse.REPLACE_THREAD);
        app.start();
    }
}
