package troupe;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintWriter;
import org.apache.avro.AvroRuntimeException;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/**
 * Reads lines with the schemas of a reader and a writer. Answers each with "invalid", or with the verdict of Apache Avro
 * and its prints of both schemas. Tabs separate the parts of a line.
 */
public final class AvroJudge {
    public static void main(String[] args) throws IOException {
        try (var in = new BufferedReader(new InputStreamReader(System.in, UTF_8)); var out = new PrintWriter(System.out, false, UTF_8)) {
            in.lines().forEach(line -> out.println(judge(line.split("\t"))));
        }
    }

    private static String judge(String[] pair) {
        try {
            Schema reader = new Schema.Parser().parse(pair[0]);
            Schema writer = new Schema.Parser().parse(pair[1]);
            return (canRead(reader, writer) ? "compatible" : "incompatible") + "\t" + reader + "\t" + writer;
        } catch (AvroRuntimeException | NumberFormatException e) {
            return "invalid";
        }
    }

    private static boolean canRead(Schema reader, Schema writer) {
        try {
            return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getResult().getIncompatibilities().isEmpty();
        } catch (AvroRuntimeException e) { // a field of the reader matches several fields of the writer
            return false;
        }
    }
}
