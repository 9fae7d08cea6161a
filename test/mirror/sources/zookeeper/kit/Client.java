import java.io.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import java.util.concurrent.*;
import org.apache.zookeeper.*;
import org.apache.zookeeper.data.ACL;
import org.apache.zookeeper.data.Stat;
import org.apache.zookeeper.server.ZKDatabase;
import org.apache.zookeeper.server.persistence.FileTxnSnapLog;

/**
 * ZooKeeper's own client for tests. Client tree SERVERS: prints each node as path, base64 of its data and owner, in the order
 * of paths. Client churn SERVERS PREFIX SEED RATE: writes wildly until its input ends, and prints each write that was
 * acknowledged. Client shell SERVERS: does what each line says and answers in one: see `answer`. Client stale DIR PATH: see `stale`.
 */
public class Client {
  static final List<ACL> OPEN = ZooDefs.Ids.OPEN_ACL_UNSAFE;
  /** Everybody may do all, and everybody but for their administration. */
  static final List<List<ACL>> ACLS =
      List.of(OPEN, new ArrayList<>(List.of(new ACL(ZooDefs.Perms.ALL & ~ZooDefs.Perms.ADMIN, ZooDefs.Ids.ANYONE_ID_UNSAFE))));

  public static void main(String[] args) throws Exception {
    if (args[0].equals("tree")) tree(args[1]);
    else if (args[0].equals("shell")) shell(args[1]);
    else if (args[0].equals("stale")) stale(new File(args[1]), args[2]);
    else churn(args[1], args[2], Long.parseLong(args[3]), Long.parseLong(args[4]));
    System.out.flush();
    Runtime.getRuntime().halt(0);
  }

  static ZooKeeper connect(String servers, int timeoutMs) throws Exception {
    CountDownLatch ready = new CountDownLatch(1);
    ZooKeeper client = new ZooKeeper(servers, timeoutMs, event -> {
      if (event.getState() == Watcher.Event.KeeperState.SyncConnected) ready.countDown();
    });
    if (!ready.await(60, TimeUnit.SECONDS)) throw new IOException("no server answers");
    return client;
  }

  static void tree(String servers) throws Exception {
    ZooKeeper client = connect(servers, 30_000);
    CountDownLatch synced = new CountDownLatch(1);
    client.sync("/", (code, path, context) -> synced.countDown(), null);
    synced.await();
    PrintStream out = new PrintStream(new BufferedOutputStream(System.out, 1 << 16), false, "UTF-8");
    TreeMap<String, String> nodes = new TreeMap<>();
    Deque<String> open = new ArrayDeque<>(List.of("/"));
    while (!open.isEmpty()) {
      String path = open.pop();
      Stat stat = new Stat();
      try {
        byte[] data = client.getData(path, false, stat);
        for (String child : client.getChildren(path, false)) open.push(path.equals("/") ? "/" + child : path + "/" + child);
        String value = data == null ? "" : Base64.getEncoder().encodeToString(data);
        nodes.put(path, value + " " + Long.toHexString(stat.getEphemeralOwner()));
      } catch (KeeperException.NoNodeException gone) {
        // The server deletes empty containers and nodes with a TTL by itself, also during this walk.
      }
    }
    nodes.forEach((path, rest) -> out.print(path + " " + rest + "\n"));
    out.flush();
  }

  /** Adds an ephemeral node of an unknown session to the data of a stopped server, as if it had missed the deletion. */
  static void stale(File dir, String path) throws Exception {
    FileTxnSnapLog log = new FileTxnSnapLog(dir, dir);
    ZKDatabase database = new ZKDatabase(log);
    database.loadDataBase();
    long zxid = database.getDataTree().statNode(path.substring(0, path.lastIndexOf('/')), null).getCzxid();
    database.getDataTree().createNode(path, new byte[0], OPEN, 0x200000a5a5a0001L, 0, zxid, System.currentTimeMillis());
    log.save(database.getDataTree(), database.getSessionWithTimeOuts(), true);
  }

  static void shell(String servers) throws Exception {
    Map<String, ZooKeeper> sessions = new HashMap<>();
    BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = lines.readLine(); line != null; line = lines.readLine()) {
      try {
        System.out.println("ok " + answer(servers, sessions, line.split(" ")));
      } catch (KeeperException failed) {
        System.out.println("failed " + failed.code());
      }
      System.out.flush();
    }
  }

  /** open NAME MS; create NAME MODE PATH VALUE; set NAME PATH VALUE; delete NAME PATH; hide NAME PATH; multi NAME with `create:` and so on; close NAME. */
  static String answer(String servers, Map<String, ZooKeeper> sessions, String[] words) throws Exception {
    ZooKeeper client = sessions.get(words[1]);
    switch (words[0]) {
      case "open" -> {
        client = connect(servers, Integer.parseInt(words[2]));
        sessions.put(words[1], client);
        return Long.toHexString(client.getSessionId()) + " " + client.getSessionTimeout();
      }
      case "create" -> {
        byte[] data = words.length > 4 ? words[4].getBytes(StandardCharsets.UTF_8) : null;
        CreateMode mode = CreateMode.valueOf(words[2]);
        return mode.isTTL() ? client.create(words[3], data, OPEN, mode, new Stat(), 1_000) : client.create(words[3], data, OPEN, mode);
      }
      case "set" -> client.setData(words[2], words[3].getBytes(StandardCharsets.UTF_8), -1);
      case "delete" -> client.delete(words[2], -1);
      case "hide" -> client.setACL(words[2], new ArrayList<>(List.of(new ACL(ZooDefs.Perms.ADMIN, ZooDefs.Ids.ANYONE_ID_UNSAFE))), -1);
      case "multi" -> {
        List<Op> operations = new ArrayList<>();
        for (String word : Arrays.asList(words).subList(2, words.length)) {
          String[] parts = word.split(":");
          byte[] data = parts.length > 2 ? parts[2].getBytes(StandardCharsets.UTF_8) : new byte[0];
          operations.add(switch (parts[0]) {
            case "create" -> Op.create(parts[1], data, OPEN, CreateMode.PERSISTENT);
            case "set" -> Op.setData(parts[1], data, -1);
            default -> Op.delete(parts[1], -1);
          });
        }
        client.multi(operations);
      }
      case "close" -> client.close();
      default -> throw new IllegalArgumentException(words[0]);
    }
    return "";
  }

  static volatile boolean isOver;

  static void churn(String servers, String prefix, long seed, long rate) throws Exception {
    Thread input = new Thread(() -> {
      try {
        while (System.in.read() >= 0) continue;
      } catch (IOException ended) {
        // The parent process has closed the pipe.
      }
      isOver = true;
    });
    input.setDaemon(true);
    input.start();
    Random random = new Random(seed);
    ZooKeeper[] clients = new ZooKeeper[3];
    for (int i = 0; i < clients.length; i++) clients[i] = connect(servers, 6_000);
    for (int i = 0; i < 20; i++) quietly(clients[0], prefix + "/s" + i);
    long count = 0;
    while (!isOver) {
      if (rate > 0) Thread.sleep(1_000 / rate);
      int at = random.nextInt(clients.length);
      String path = prefix + "/s" + random.nextInt(20) + "/n" + random.nextInt(60);
      String value = "v" + ++count;
      byte[] data = value.getBytes(StandardCharsets.UTF_8);
      try {
        switch (random.nextInt(14)) {
          case 0, 1 -> clients[at].create(path, data, OPEN, CreateMode.PERSISTENT);
          case 2, 3 -> clients[at].create(path, data, OPEN, CreateMode.EPHEMERAL);
          case 4 -> path = clients[at].create(path + "-", data, OPEN, CreateMode.EPHEMERAL_SEQUENTIAL);
          case 5, 6, 7 -> clients[at].setData(path, data, -1);
          case 8, 9 -> { clients[at].delete(path, -1); value = null; }
          case 10 -> clients[at].multi(List.of(
              Op.setData(prefix, data, -1), Op.create(path, data, OPEN, CreateMode.PERSISTENT),
              Op.setData(path, data, -1), Op.check(path, 1)));
          case 11 -> {
            // Their server deletes them: containers when they have lost all their children, the others after their time.
            path += "-c";
            if (random.nextBoolean()) clients[at].create(path, data, OPEN, CreateMode.CONTAINER);
            else clients[at].create(path + "t", data, OPEN, CreateMode.PERSISTENT_WITH_TTL, new Stat(), 1_000);
            clients[at].create(path + "/child", data, OPEN, CreateMode.EPHEMERAL);
            continue;
          }
          case 12 -> { clients[at].setACL(path, ACLS.get(random.nextInt(2)), -1); continue; }
          default -> {
            if (random.nextInt(8) != 0) continue;
            clients[at].close();
            clients[at] = connect(servers, 6_000);
            continue;
          }
        }
        System.out.println(value == null ? "deleted " + path : "wrote " + path + " " + value);
      } catch (KeeperException.NodeExistsException | KeeperException.NoNodeException | KeeperException.BadVersionException
          | KeeperException.NoChildrenForEphemeralsException | KeeperException.NotEmptyException | KeeperException.NoAuthException expected) {
        // Random writes conflict with those of other clients.
      } catch (KeeperException.ConnectionLossException lost) {
        System.out.println("unknown " + path);
      } catch (KeeperException.SessionExpiredException expired) {
        clients[at] = connect(servers, 6_000);
      }
    }
    for (ZooKeeper client : clients) client.close();
  }

  static void quietly(ZooKeeper client, String path) throws Exception {
    for (int at = path.indexOf('/', 1); ; at = path.indexOf('/', at + 1)) {
      String part = at < 0 ? path : path.substring(0, at);
      try {
        client.create(part, new byte[0], OPEN, CreateMode.PERSISTENT);
      } catch (KeeperException.NodeExistsException there) {
        // By another client.
      }
      if (at < 0) return;
    }
  }
}
