import java.io.*;
import java.util.*;
import javax.management.*;
import javax.management.openmbean.CompositeData;
import javax.management.remote.*;
import javax.rmi.ssl.SslRMIClientSocketFactory;

// Beans PATTERN TARGET... reads MBeans with the JDK's connector, as a monitoring agent does.
// A target is HOST:PORT[,USER,PASSWORD[,tls-registry]]. For each it prints one line per attribute:
// target, object name, attribute, declared type, class of the value, value. If the target refuses,
// it prints the target, "refused" and the exception.
public class Beans {
    public static void main(String[] args) throws Exception {
        try (PrintWriter out = new PrintWriter(new BufferedOutputStream(System.out))) {
            for (String target : Arrays.copyOfRange(args, 1, args.length)) {
                try (JMXConnector connector = connect(target.split(","))) {
                    listenLikeJConsole(connector.getMBeanServerConnection());
                    read(connector.getMBeanServerConnection(), new ObjectName(args[0]), target, out);
                } catch (IOException | SecurityException e) {
                    out.println(target + "\trefused\t" + e.toString().replaceAll("\\s", " "));
                }
            }
        }
    }

    static JMXConnector connect(String[] target) throws IOException {
        Map<String, Object> env = new HashMap<>();
        if (target.length > 2) env.put(JMXConnector.CREDENTIALS, new String[] {target[1], target[2]});
        if (target.length > 3) env.put("com.sun.jndi.rmi.factory.socket", new SslRMIClientSocketFactory());
        return JMXConnectorFactory.connect(new JMXServiceURL("service:jmx:rmi:///jndi/rmi://" + target[0] + "/jmxrmi"), env);
    }

    static void listenLikeJConsole(MBeanServerConnection server) throws Exception {
        NotificationListener listener = (notification, handback) -> {};
        server.addNotificationListener(MBeanServerDelegate.DELEGATE_NAME, listener, null, null);
        server.removeNotificationListener(MBeanServerDelegate.DELEGATE_NAME, listener);
    }

    static void read(MBeanServerConnection server, ObjectName pattern, String target, PrintWriter out) throws Exception {
        for (ObjectInstance instance : server.queryMBeans(pattern, null)) {
            ObjectName name = instance.getObjectName();
            Map<String, String> types = new HashMap<>();
            try {
                for (MBeanAttributeInfo info : server.getMBeanInfo(name).getAttributes()) {
                    if (info.isReadable()) types.put(info.getName(), info.getType());
                }
                for (Attribute a : server.getAttributes(name, types.keySet().toArray(new String[0])).asList()) {
                    Object value = a.getValue();
                    String className = value == null ? "null" : value.getClass().getName();
                    if (value instanceof CompositeData data && data.containsKey("used")) value = data.get("used");
                    String text = String.valueOf(value).replace('\n', ' ').replace('\t', ' ');
                    out.println(String.join("\t", target, name.toString(), a.getName(), types.get(a.getName()), className, text));
                }
            } catch (InstanceNotFoundException gone) {
                // such as the bean of a connection that has been closed since the query
            }
        }
    }
}
