package troupe;

import java.io.FileInputStream;
import java.io.PrintStream;
import java.util.Properties;
import kafka.server.KafkaConfig;
import kafka.server.KafkaRaftServer;
import kafka.tools.StorageTool;
import org.apache.kafka.common.utils.Time;

/**
 * Runs an Apache Kafka node that is both broker and controller. Once the node serves clients, the program prints the line
 * "ready kafka=ADDRESS broker_id=ID". SIGTERM causes a controlled shutdown, as with Kafka's own scripts.
 *
 * <p>Usage: KafkaNode PROPERTIES CLUSTER_ID
 */
public final class KafkaNode {
    private KafkaNode() {}

    public static void main(String[] args) throws Exception {
        PrintStream out = System.out;
        System.setOut(System.err); // so that the first line of standard output is the ready line
        if (StorageTool.execute(new String[] {"format", "--ignore-formatted", "-t", args[1], "-c", args[0]}, System.err) != 0) {
            System.exit(1);
        }
        Properties properties = new Properties();
        try (FileInputStream in = new FileInputStream(args[0])) {
            properties.load(in);
        }
        KafkaRaftServer server = new KafkaRaftServer(KafkaConfig.fromProps(properties, false), Time.SYSTEM);
        server.startup();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            server.shutdown();
            Runtime.getRuntime().halt(0); // otherwise the exit status after SIGTERM is 143
        }));
        out.printf("ready kafka=%s broker_id=%s%n", properties.getProperty("listeners").split(",")[0].replaceFirst(".*://", ""),
                properties.getProperty("node.id"));
    }
}
