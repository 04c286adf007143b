import static org.apache.kafka.clients.consumer.AcknowledgeType.*;

import java.time.Duration;
import java.util.*;
import java.util.function.BiFunction;

import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Consume PREFIX BROKER...: reads the queues PREFIX-NAME of each broker, and prints a line for each. */
public class Consume {
    static String prefix, broker;

    public static void main(String[] args) {
        prefix = args[0];
        for (int i = 1; i < args.length; i++) {
            broker = args[i];
            consume("implicit", 5, null);
            consume("explicit", 9, (poll, offset) -> offset == 1 ? REJECT : offset == 2 ? RELEASE : ACCEPT);
            consume("renew", 6, (poll, offset) -> poll == 0 && offset == 2 ? RENEW : ACCEPT);
            consume("record_limit", 5, null);
            consume("read_committed", 7, null);
            consume("read_uncommitted", 9, null);
            acknowledgeTooLate();
        }
    }

    static ShareConsumer<String, String> subscribe(String name, boolean explicit) {
        Map<String, Object> configs = new HashMap<>(Map.of("bootstrap.servers", broker, "group.id", prefix + "-" + name,
            "share.acknowledgement.mode", explicit ? "explicit" : "implicit", "fetch.max.wait.ms", 50, "enable.metrics.push", false));
        if (name.equals("record_limit")) {
            configs.putAll(Map.of("share.acquire.mode", name, "max.poll.records", 2));
        }
        var consumer = new KafkaShareConsumer<>(configs, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(prefix + "-" + name));
        return consumer;
    }

    static ConsumerRecords<String, String> next(ShareConsumer<String, String> consumer) {
        while (true) {
            var records = consumer.poll(Duration.ofMillis(100));
            if (!records.isEmpty()) {
                return records;
            }
        }
    }

    static void commit(ShareConsumer<String, String> consumer) {
        consumer.commitSync().values().forEach(error -> error.ifPresent(e -> System.out.print(" " + e.getClass().getSimpleName())));
    }

    /** Without a choice, the acknowledgements are implicit. */
    static void consume(String name, int deliveries, BiFunction<Integer, Long, AcknowledgeType> choice) {
        System.out.print(name);
        try (var consumer = subscribe(name, choice != null)) {
            for (int poll = 0; deliveries > 0; poll++) {
                List<String> seen = new ArrayList<>();
                for (var record : next(consumer)) {
                    seen.add(record.offset() + "#" + record.deliveryCount().get());
                    if (choice != null) {
                        consumer.acknowledge(record, choice.apply(poll, record.offset()));
                    }
                }
                deliveries -= seen.size();
                System.out.print(" " + seen);
            }
            commit(consumer);
        }
        System.out.println();
    }

    static void acknowledgeTooLate() {
        try (var slow = subscribe("expiry", true)) {
            var records = next(slow);
            try (var other = subscribe("expiry", true)) {
                System.out.print("expiry redelivered=" + (next(other).iterator().next().deliveryCount().get() > 1));
                records.forEach(slow::acknowledge);
                commit(slow);
            }
        }
        System.out.println();
    }
}
