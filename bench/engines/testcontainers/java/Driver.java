import org.testcontainers.containers.GenericContainer;
import org.testcontainers.containers.Network;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** Runs an image with a class of the Kafka module of Testcontainers. ../../testcontainers_test.go describes the drivers. */
public class Driver {
    @SuppressWarnings("deprecation")
    public static void main(String[] arguments) throws Exception {
        String image = arguments[0];
        DockerImageName confluent = DockerImageName.parse(image).asCompatibleSubstituteFor("confluentinc/cp-kafka");
        try (Network network = Network.newNetwork()) {
            switch (arguments[1]) {
                case "apache" -> run(new KafkaContainer(DockerImageName.parse(image).asCompatibleSubstituteFor("apache/kafka")), 9092);
                case "confluent" -> run(new ConfluentKafkaContainer(confluent).withNetwork(network).withListener("kafka:19092"), 9092);
                case "zookeeper" -> run(new org.testcontainers.containers.KafkaContainer(confluent), 9093);
                case "kraft" -> run(new org.testcontainers.containers.KafkaContainer(confluent).withKraft(), 9093);
                default -> throw new IllegalArgumentException("unknown mode " + arguments[1]);
            }
        }
    }

    static void run(GenericContainer<?> container, int port) throws Exception {
        try (container) {
            container.start();
            System.out.println("ready " + container.getContainerId() + " " + container.getHost() + ":" + container.getMappedPort(port));
            System.in.readAllBytes();
        }
    }
}
