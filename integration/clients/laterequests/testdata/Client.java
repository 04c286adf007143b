import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Runs the commands of clients_test.go, one for each line of the input. */
public class Client {
    static String id;
    static KafkaProducer<String, String> producer;
    static KafkaConsumer<String, String> consumer;

    public static void main(String[] args) throws Exception {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            String[] words = line.split(" ", 2);
            try {
                run(args[0], words[0], words[1]);
                System.out.println("result ok");
            } catch (Exception e) {
                System.out.println("result " + e);
            }
        }
    }

    static void run(String bootstrap, String command, String arg) throws Exception {
        switch (command) {
            case "open" -> open(bootstrap, arg);
            case "init" -> producer.initTransactions();
            case "begin" -> producer.beginTransaction();
            case "send" -> producer.send(new ProducerRecord<>(id, arg)).get();
            case "commit" -> producer.commitTransaction();
            case "abort" -> producer.abortTransaction();
            case "offset" -> producer.sendOffsetsToTransaction(offsets(arg), consumer.groupMetadata());
            case "join" -> join(bootstrap, arg.isEmpty() ? "classic" : arg);
            case "leave" -> consumer.close();
            case "store" -> consumer.commitSync(offsets(arg));
            default -> throw new IllegalArgumentException(command);
        }
    }

    static void open(String bootstrap, String name) {
        if (producer != null) {
            producer.close(Duration.ZERO);
            consumer.close();
        }
        id = name;
        producer = new KafkaProducer<>(
            new HashMap<>(Map.of("bootstrap.servers", bootstrap, "transactional.id", id, "transaction.timeout.ms", "600000")),
            new StringSerializer(), new StringSerializer());
        consumer = newConsumer(bootstrap, "classic");
        consumer.assign(List.of(new TopicPartition(id, 0)));
    }

    static KafkaConsumer<String, String> newConsumer(String bootstrap, String protocol) {
        return new KafkaConsumer<>(
            new HashMap<>(Map.of("bootstrap.servers", bootstrap, "group.id", id, "enable.auto.commit", "false", "group.protocol", protocol)),
            new StringDeserializer(), new StringDeserializer());
    }

    static void join(String bootstrap, String protocol) {
        consumer.close();
        consumer = newConsumer(bootstrap, protocol);
        consumer.subscribe(List.of(id));
        while (consumer.assignment().isEmpty()) {
            consumer.poll(Duration.ofMillis(50));
        }
    }

    static Map<TopicPartition, OffsetAndMetadata> offsets(String offset) {
        return Map.of(new TopicPartition(id, 0), new OffsetAndMetadata(Long.parseLong(offset)));
    }
}
