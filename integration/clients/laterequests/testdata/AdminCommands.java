import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.admin.AbortTransactionSpec;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.ProducerState;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;

/** Runs the commands of admins_test.go, one for each line of the input. */
public class AdminCommands {
    static Admin admin;
    static TopicPartition partition;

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
            case "connect" -> admin.listOffsets(
                Map.of(partition, OffsetSpec.latest(), new TopicPartition("__consumer_offsets", 0), OffsetSpec.latest())).all().get();
            case "alter" -> admin.alterConsumerGroupOffsets(
                partition.topic(), Map.of(partition, new OffsetAndMetadata(Long.parseLong(arg)))).all().get();
            case "delete" -> admin.deleteConsumerGroupOffsets(partition.topic(), Set.of(partition)).all().get();
            case "fence" -> admin.fenceProducers(List.of(partition.topic())).all().get();
            case "abort" -> abort();
            default -> throw new IllegalArgumentException(command);
        }
    }

    static void open(String bootstrap, String name) {
        if (admin != null) {
            admin.close();
        }
        admin = Admin.create(Map.<String, Object>of("bootstrap.servers", bootstrap));
        partition = new TopicPartition(name, 0);
    }

    static void abort() throws Exception {
        ProducerState p = admin.describeProducers(List.of(partition)).partitionResult(partition).get().activeProducers().get(0);
        admin.abortTransaction(
            new AbortTransactionSpec(partition, p.producerId(), (short) p.producerEpoch(), p.coordinatorEpoch().getAsInt())).all().get();
    }
}
