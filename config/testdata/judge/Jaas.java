import java.nio.charset.StandardCharsets;
import java.nio.file.*;
import java.security.URIParameter;
import java.util.*;
import javax.security.auth.login.*;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.security.JaasContext;

/**
 * Reads lines "file HEX" and "config HEX", and prints for each how the JDK reads that JAAS file, or
 * Kafka that sasl.jaas.config: the entries, or "!" for an error. The argument is a scratch file.
 */
public class Jaas {
    public static void main(String[] args) throws Exception {
        Path scratch = Path.of(args[0]);
        StringBuilder out = new StringBuilder();
        for (Scanner in = new Scanner(System.in); in.hasNextLine(); out.append('\n')) {
            String[] line = in.nextLine().split(" ", -1);
            byte[] text = HexFormat.of().parseHex(line[1]);
            try {
                out.append(line[0].equals("file") ? file(Files.write(scratch, text)) : config(text));
            } catch (Exception e) {
                out.append('!');
            }
        }
        System.out.print(out);
    }

    static String file(Path path) throws Exception {
        Configuration c = Configuration.getInstance("JavaLoginConfig", new URIParameter(path.toUri()));
        String entries = "";
        for (String section : List.of("KafkaServer", "in.KafkaServer", "Client")) {
            AppConfigurationEntry[] found = c.getAppConfigurationEntry(section);
            entries += "{" + (found == null ? "" : show(List.of(found))) + "}";
        }
        return entries;
    }

    static String config(byte[] text) {
        Password value = new Password(new String(text, StandardCharsets.UTF_8));
        return show(JaasContext.loadClientContext(Map.of("sasl.jaas.config", value)).configurationEntries());
    }

    static String show(List<AppConfigurationEntry> entries) {
        String text = "";
        for (AppConfigurationEntry e : entries) {
            List<String> options = new ArrayList<>();
            e.getOptions().forEach((name, value) -> {
                if (name != null) options.add(hex(name) + "=" + hex((String) value));
            });
            Collections.sort(options);
            text += hex(e.getLoginModuleName()) + "(" + String.join(",", options) + ")";
        }
        return text;
    }

    static String hex(String text) {
        return HexFormat.of().formatHex(text.getBytes(StandardCharsets.UTF_8));
    }
}
