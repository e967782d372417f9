import java.lang.reflect.Field;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Function;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.utils.internals.AppInfoParser;
import org.apache.kafka.coordinator.group.GroupConfig;
import org.apache.kafka.server.config.AbstractKafkaConfig;
import org.apache.kafka.server.config.DynamicBrokerConfig;
import org.apache.kafka.server.config.QuotaConfig;
import org.apache.kafka.storage.internals.log.LogConfig;

/**
 * Writes kafka_keys.tsv: the configuration keys of the Apache Kafka whose jars are on the class path.
 *
 * <pre>java -cp 'kafka/libs/*' testdata/KafkaKeys.java > kafka_keys.tsv</pre>
 */
public class KafkaKeys {
    /** Ranges of valid values that the definitions of the keys lack: Kafka checks them when it starts (KafkaConfig.validateValues). */
    private static final Map<String, String> REFUSED_LATER = Map.of(
        "log.cleaner.threads", "1..",
        "log.retention.hours", "..-1|1..",
        "log.retention.minutes", "..-1|1..",
        "log.retention.ms", "..-1|1..",
        "log.roll.jitter.ms", "0..",
        "log.roll.ms", "1..",
        "offsets.topic.compression.codec", "0..4",
        "share.coordinator.state.topic.compression.codec", "0..4");

    public static void main(String[] args) throws Exception {
        System.out.println("# Configuration keys of Apache Kafka " + AppInfoParser.getVersion() + ", as its own classes define them (testdata/KafkaKeys.java).");
        System.out.println("# Source: https://kafka.apache.org, (c) The Apache Software Foundation, Apache License 2.0.");
        System.out.println("# scope\tkey\ttype\tdefault\tvalid values\twhen it may change\tinternal");
        Map<String, String> modes = DynamicBrokerConfig.dynamicConfigUpdateModes();
        Function<String, String> mode = key -> modes.getOrDefault(key, "read-only");
        print("topic", LogConfig.configDefCopy().configKeys(), key -> "");
        Map<String, ConfigDef.ConfigKey> broker = new TreeMap<>(AbstractKafkaConfig.CONFIG_DEF.configKeys());
        broker.putAll(QuotaConfig.brokerQuotaConfigs().configKeys());
        print("broker", broker, mode);
        print("group", GroupConfig.CONFIG_DEF.configKeys(), key -> "");
    }

    private static void print(String scope, Map<String, ConfigDef.ConfigKey> keys, Function<String, String> mode) throws Exception {
        for (ConfigDef.ConfigKey key : new TreeMap<>(keys).values()) {
            String value = key.defaultValue == null || key.defaultValue == ConfigDef.NO_DEFAULT_VALUE
                ? "null" : ConfigDef.convertToString(key.defaultValue, key.type);
            String valid = REFUSED_LATER.getOrDefault(key.name, valid(key.validator));
            System.out.println(String.join("\t", scope, key.name, key.type.toString(), value, valid, mode.apply(key.name),
                key.internalConfig ? "internal" : ""));
        }
    }

    /** Returns the valid values as alternatives, each a value or a range, such as "-1|1..9". Returns "" if the validator has no such list. */
    private static String valid(ConfigDef.Validator validator) throws Exception {
        if (validator instanceof ConfigDef.Range) {
            Object min = field(validator, "min"), max = field(validator, "max");
            return (min == null ? "" : min) + ".." + (max == null ? "" : max);
        }
        if (validator instanceof ConfigDef.ValidString) {
            return String.join("|", strings(field(validator, "validStrings")));
        }
        if (validator instanceof ConfigDef.ValidList) {
            return String.join("|", strings(field(field(validator, "validString"), "validStrings")));
        }
        return validator != null && validator.toString().equals("[1,...,9] or -1") ? "-1|1..9" : "";
    }

    @SuppressWarnings("unchecked")
    private static List<String> strings(Object list) {
        return (List<String>) list;
    }

    private static Object field(Object of, String name) throws Exception {
        Field field = of.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field.get(of);
    }
}
