package shim;


import java.util.*;
import java.util.concurrent.*;
import javassist.util.proxy.ProxyFactory;

/** Makes objects of Kafka's classes whose methods all go to one function. */
class Facades {
  interface Methods {
    Object invoke(String method, Object[] args) throws Exception;
  }

  /** The result of a method that only a Java broker has. */
  static final Object UNKNOWN = new Object();

  static final Map<Class<?>, Class<?>> classes = new ConcurrentHashMap<>();

  static Object call(String type, Methods methods, String method, Object[] args) {
    try {
      Object v = methods.invoke(method, args);
      if (v == UNKNOWN) throw new Error("needs the broker's JVM: " + type + "." + method);
      return v;
    } catch (Exception e) {
      throw e instanceof RuntimeException r ? r : new RuntimeException(e);
    }
  }

  static <T> T facade(Class<T> type, Methods methods) throws Exception {
    ProxyFactory f = new ProxyFactory();
    if (type.isInterface()) f.setInterfaces(new Class<?>[] {type});
    else f.setSuperclass(type);
    f.setFilter(m -> !m.getName().matches("finalize|.*\\$default\\$.*"));
    var unsafe = sun.misc.Unsafe.class.getDeclaredField("theUnsafe");
    unsafe.setAccessible(true);
    Object o =
        ((sun.misc.Unsafe) unsafe.get(null))
            .allocateInstance(classes.computeIfAbsent(type, t -> f.createClass()));
    ((javassist.util.proxy.Proxy) o)
        .setHandler(
            (self, m, original, a) ->
                switch (m.getName()) {
                  case "toString" -> type.getSimpleName();
                  case "hashCode" -> System.identityHashCode(self);
                  case "equals" -> self == a[0];
                  default -> call(type.getSimpleName(), methods, m.getName(), a);
                });
    return type.cast(o);
  }
}
