// Topics ROUND: makes the topic of this round with one record, and checks that the broker has the topics and records of all rounds.

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Topics {
    static final Map<String, Object> SETTINGS = Map.of(
        "bootstrap.servers", "127.0.0.1:9092", "default.api.timeout.ms", 180_000, "enable.metrics.push", false,
        "auto.include.jmx.reporter", false, "auto.offset.reset", "earliest");

    public static void main(String[] arguments) throws Exception {
        int last = Integer.parseInt(arguments[0]);
        try (var admin = Admin.create(SETTINGS);
             var producer = new KafkaProducer<>(SETTINGS, new StringSerializer(), new StringSerializer());
             var consumer = new KafkaConsumer<>(SETTINGS, new StringDeserializer(), new StringDeserializer())) {
            // A broker that has just started may not know of itself yet.
            while (admin.describeCluster().nodes().get().isEmpty()) Thread.sleep(100);
            admin.createTopics(List.of(new NewTopic("round-" + last, 1, (short) 1))).all().get();
            producer.send(new ProducerRecord<>("round-" + last, "record " + last)).get();
            for (int round = 1; round <= last; round++) {
                consumer.assign(List.of(new TopicPartition("round-" + round, 0)));
                String found = consumer.poll(Duration.ofMinutes(2)).iterator().next().value();
                if (!found.equals("record " + round)) throw new AssertionError("round " + round + " has " + found);
            }
        }
        System.out.print(last + " topics have their records");
    }
}
