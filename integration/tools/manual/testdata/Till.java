import java.io.BufferedReader;
import java.io.FileReader;
import java.io.InputStreamReader;
import java.io.Reader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.Stores;

/**
 * Java clients that keep running through a disaster: an idempotent and a transactional producer, a
 * consumer in a group, and an exactly-once Streams application that numbers the records of orders.
 * The argument is a file of client configs. Each line of the input is a command, and gets one line.
 */
public class Till {
    private static final Properties common = new Properties();

    public static void main(String[] args) throws Exception {
        try (Reader file = new FileReader(args[0])) {
            common.load(file);
        }
        KafkaStreams app = startApp();
        var idempotent = new KafkaProducer<>(with(Map.of()), new StringSerializer(), new StringSerializer());
        var transactional = new KafkaProducer<>(with(Map.of("transactional.id", "java-till")), new StringSerializer(), new StringSerializer());
        transactional.initTransactions();
        var consumer = new KafkaConsumer<>(with(Map.of("group.id", "java-reader", "isolation.level", "read_committed",
            "auto.offset.reset", "earliest")), new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("orders"));
        long lastOffset = -1;

        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            String[] words = line.split(" ");
            StringBuilder result = new StringBuilder("ok");
            switch (words[0]) {
                case "produce" -> idempotent.send(new ProducerRecord<>("orders", words[1])).get();
                case "transact" -> {
                    transactional.beginTransaction();
                    transactional.send(new ProducerRecord<>("orders", words[1]));
                    transactional.commitTransaction();
                }
                case "consume-until" -> {
                    while (!result.toString().endsWith(words[1])) {
                        for (var record : consumer.poll(Duration.ofMillis(100))) {
                            if (record.offset() > lastOffset) { // A rebalance repeats what was not committed.
                                lastOffset = record.offset();
                                result.append(' ').append(record.value(), 0, 20);
                            }
                        }
                    }
                }
                case "restart" -> { // The state is in memory, so it is restored from the changelog.
                    app.close();
                    app = startApp();
                }
                default -> throw new IllegalArgumentException(line);
            }
            System.out.println(result);
        }
        Runtime.getRuntime().halt(0);
    }

    private static Properties with(Map<String, String> more) {
        Properties configs = new Properties();
        configs.putAll(common);
        configs.putAll(more);
        return configs;
    }

    private static KafkaStreams startApp() {
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream("orders").groupBy((key, order) -> "all")
            .aggregate(() -> "0", (key, order, last) -> (Integer.parseInt(last.split(" ")[0]) + 1) + " " + order.substring(0, 20),
                Materialized.<String, String>as(Stores.inMemoryKeyValueStore("numbers")).withCachingDisabled())
            .toStream().to("numbered");
        String strings = Serdes.StringSerde.class.getName();
        // As a static member, the restarted application need not wait for its previous session to expire.
        KafkaStreams app = new KafkaStreams(builder.build(), with(Map.of("application.id", "till", "processing.guarantee", "exactly_once_v2",
            "group.instance.id", "till", "default.key.serde", strings, "default.value.serde", strings, "repartition.purge.interval.ms", "500")));
        app.setUncaughtExceptionHandler(e -> StreamThreadExceptionResponse.REPLACE_THREAD);
        app.start();
        return app;
    }
}
