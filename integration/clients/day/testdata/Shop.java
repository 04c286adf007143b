import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.state.KeyValueStore;

/** Joins orders and payments by their value, and counts clicks. Its argument is the bootstrap servers. */
public class Shop {
    public static void main(String[] args) {
        Properties configs = new Properties();
        configs.put("bootstrap.servers", args[0]);
        configs.put("application.id", "streams");
        configs.put("default.key.serde", Serdes.StringSerde.class);
        configs.put("default.value.serde", Serdes.StringSerde.class);

        StreamsBuilder builder = new StreamsBuilder();
        JoinWindows window = JoinWindows.ofTimeDifferenceWithNoGrace(Duration.ofDays(1));
        StreamJoined<String, String, String> names = StreamJoined.<String, String, String>as("paid").withName("paid");
        byValue(builder, "orders").join(byValue(builder, "payments"), (order, payment) -> order, window, names).to("paid");

        // A value is "COUNT LAST_CLICK". With the cache, it would be written only every 30 s.
        builder.<String, String>stream("clicks").groupBy((key, click) -> key)
            .aggregate(() -> "0 0", (key, click, tally) -> (Long.parseLong(tally.split(" ")[0]) + 1) + " " + click,
                Materialized.<String, String, KeyValueStore<Bytes, byte[]>>as("counts").withCachingDisabled())
            .toStream().to("counts");

        KafkaStreams application = new KafkaStreams(builder.build(), configs);
        application.setStateListener((state, previous) -> {
            if (state == KafkaStreams.State.ERROR) {
                Runtime.getRuntime().halt(1);
            }
        });
        Runtime.getRuntime().addShutdownHook(new Thread(application::close));
        application.start();
    }

    /** The new key makes the join read from a repartition topic, which Streams purges. */
    private static KStream<String, String> byValue(StreamsBuilder builder, String topic) {
        return builder.<String, String>stream(topic).selectKey((key, value) -> value);
    }
}
