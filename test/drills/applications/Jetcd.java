import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import io.etcd.jetcd.options.GetOption;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.support.Observers;
import io.etcd.jetcd.watch.WatchEvent;
import java.io.File;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;

/** Usage: Jetcd provide|consume ADDRESS CREDENTIALS_DIR. registry.ts describes the input and output. */
public class Jetcd {
  static final String PREFIX = "rpc/shop/";

  public static void main(String[] args) throws Exception {
    // jetcd's threads would keep a client alive that has failed to start.
    Thread.currentThread().setUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      System.exit(1);
    });
    var client = connect(args[1], args[2]);
    if (args[0].equals("consume")) consume(client);
    for (var input = new Scanner(System.in); ; ) {
      var name = input.next();
      var ttl = input.nextLong();
      Executors.newSingleThreadScheduledExecutor()
          .scheduleWithFixedDelay(() -> register(client, name, ttl), 0, 1, SECONDS);
    }
  }

  static Client connect(String address, String credentials) throws Exception {
    var builder = Client.builder().endpoints("https://" + address).authority(address);
    builder.sslContext(tls -> tls
        .trustManager(new File(credentials, "ca.crt"))
        .keyManager(new File(credentials, "client.crt"), new File(credentials, "client.key")));
    var login = Files.readString(Path.of(credentials, "login")).split(":");
    if (login.length == 2) builder.user(bytes(login[0])).password(bytes(login[1]));
    return builder.build();
  }

  /** Returns when jetcd gives up the lease. */
  static void register(Client client, String name, long ttl) {
    try {
      var lease = client.getLeaseClient().grant(ttl).get(5, SECONDS).getID();
      var value = bytes("{\"Addr\":\"" + name + "\"}");
      var options = PutOption.builder().withLeaseId(lease).build();
      client.getKVClient().put(bytes(PREFIX + name), value, options).get(5, SECONDS);
      var ended = new CompletableFuture<Void>();
      var observer = Observers.<LeaseKeepAliveResponse>builder()
          .onError(ended::completeExceptionally)
          .onCompleted(() -> ended.complete(null))
          .build();
      try (var renewals = client.getLeaseClient().keepAlive(lease, observer)) {
        ended.get();
      }
    } catch (Exception error) {
      System.err.println("the registration has ended: " + name + " " + error);
    }
  }

  /** Lists once, and then relies on jetcd to resume the watch. */
  static void consume(Client client) throws Exception {
    var values = new HashMap<ByteSequence, String>();
    Runnable show = () -> System.out.println("view " + String.join(" ", values.values()));
    var list = client.getKVClient().get(bytes(PREFIX), GetOption.builder().isPrefix(true).build()).get();
    for (var kv : list.getKvs()) values.put(kv.getKey(), kv.getValue().toString());
    show.run();
    var options = WatchOption.builder().isPrefix(true).withRevision(list.getHeader().getRevision() + 1);
    client.getWatchClient().watch(bytes(PREFIX), options.build(), response -> {
      for (var event : response.getEvents()) {
        var kv = event.getKeyValue();
        if (event.getEventType() == WatchEvent.EventType.DELETE) values.remove(kv.getKey());
        else values.put(kv.getKey(), kv.getValue().toString());
      }
      show.run();
    }, (Throwable error) -> System.err.println("the watch has failed: " + error));
  }

  static ByteSequence bytes(String text) {
    return ByteSequence.from(text, UTF_8);
  }
}
