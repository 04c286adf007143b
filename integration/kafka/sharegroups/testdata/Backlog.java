import java.time.Duration;
import java.util.*;

import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** Backlog BROKER TOPIC PARTITIONS RECORDS PREFIX MODE...: prints each mode's records by partition, as JSON. */
public class Backlog {
    public static void main(String[] args) {
        var results = new StringJoiner(",", "{", "}");
        for (String mode : Arrays.copyOfRange(args, 5, args.length)) {
            int[] counts = new int[Integer.parseInt(args[2])];
            consume(args[0], args[1], args[4] + "-" + mode, mode.split("-"), Integer.parseInt(args[3]), counts);
            results.add("\"" + mode + "\":" + Arrays.toString(counts));
        }
        System.out.println(results);
    }

    static void consume(String broker, String topic, String group, String[] mode, int wanted, int[] counts) {
        String acknowledgement = mode[0], commit = mode[1], acquire = mode[2];
        Map<String, Object> configs = Map.of("bootstrap.servers", broker, "group.id", group, "enable.metrics.push", false,
            "share.acknowledgement.mode", acknowledgement, "share.acquire.mode", acquire);
        try (var consumer = new KafkaShareConsumer<>(configs, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (Arrays.stream(counts).sum() < wanted) {
                var records = consumer.poll(Duration.ofSeconds(1));
                for (var record : records) {
                    counts[record.partition()]++;
                    if (acknowledgement.equals("explicit")) {
                        consumer.acknowledge(record);
                    }
                }
                if (!records.isEmpty() && commit.equals("sync")) {
                    consumer.commitSync();
                } else if (!records.isEmpty() && commit.equals("async")) {
                    consumer.commitAsync();
                }
            }
        }
    }
}
