import org.apache.dubbo.common.URL;
import org.apache.dubbo.common.extension.ExtensionLoader;
import org.apache.dubbo.registry.Registry;
import org.apache.dubbo.registry.RegistryFactory;

/** Dubbo register REGISTRY URL, or Dubbo subscribe REGISTRY URL, which prints what the consumer is told. Until its input ends. */
public class Dubbo {
  public static void main(String[] args) throws Exception {
    URL address = URL.valueOf(args[1]);
    RegistryFactory factory =
        ExtensionLoader.getExtensionLoader(RegistryFactory.class).getExtension(address.getProtocol());
    Registry registry = factory.getRegistry(address);
    URL url = URL.valueOf(args[2]);
    if (args[0].equals("register")) registry.register(url);
    else registry.subscribe(url, urls -> urls.forEach(told -> System.out.println("told " + told.toFullString())));
    System.out.println("ready");
    while (System.in.read() >= 0) continue;
    registry.destroy();
    Runtime.getRuntime().halt(0);
  }
}
