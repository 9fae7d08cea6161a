import static java.util.stream.Collectors.joining;

import java.util.HashMap;
import java.util.List;
import java.util.Scanner;
import org.apache.dubbo.common.URL;
import org.apache.dubbo.common.extension.ExtensionLoader;
import org.apache.dubbo.registry.Registry;
import org.apache.dubbo.registry.RegistryFactory;
import org.apache.dubbo.registry.zookeeper.ZookeeperRegistry;
import org.apache.dubbo.remoting.zookeeper.curator.CuratorZookeeperTransporter;

/**
 * Dubbo's registry clients. `Shop consume ETCD_URL` is a View. `Shop provide ETCD_URL ZOOKEEPER_URL`
 * reads lines of `join|leave etcd|zookeeper NAME`.
 */
public class Shop {
  static final String SERVICE = "/com.example.Shop?interface=com.example.Shop";

  public static void main(String[] args) throws Exception {
    // Dubbo's threads would keep a client alive that has failed.
    Thread.currentThread().setUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    if (args[0].equals("provide")) provide(args[1], args[2]);
    var consumer = URL.valueOf("consumer://127.0.0.1" + SERVICE + "&category=providers&check=false");
    var pid = ProcessHandle.current().pid();
    etcd(args[1]).register(consumer.addParameter("category", "consumers").addParameter("pid", pid));
    etcd(args[1]).subscribe(consumer, Shop::show);
    Thread.currentThread().join();
  }

  /** Each provider has its own ZooKeeper session, as if it had its own process. */
  static void provide(String etcd, String zooKeeper) {
    var sessions = new HashMap<String, Registry>();
    for (var input = new Scanner(System.in); ; ) {
      var action = input.next() + " " + input.next();
      var name = input.next();
      var provider = URL.valueOf("dubbo://" + name + ":20880" + SERVICE);
      switch (action) {
        case "join etcd" -> etcd(etcd).register(provider);
        case "leave etcd" -> etcd(etcd).unregister(provider);
        case "join zookeeper" -> {
          sessions.put(name, new ZookeeperRegistry(URL.valueOf(zooKeeper), new CuratorZookeeperTransporter()));
          sessions.get(name).register(provider);
        }
        case "leave zookeeper" -> sessions.remove(name).destroy();
        default -> throw new IllegalArgumentException(action);
      }
    }
  }

  static Registry etcd(String address) {
    var factory = ExtensionLoader.getExtensionLoader(RegistryFactory.class).getExtension("etcd3");
    return factory.getRegistry(URL.valueOf(address));
  }

  static void show(List<URL> urls) {
    var providers = urls.stream().filter(url -> !url.getProtocol().equals("empty"));
    System.out.println("view " + providers.map(url -> "{\"Addr\":\"" + url.getHost() + "\"}").collect(joining(" ")));
  }
}
