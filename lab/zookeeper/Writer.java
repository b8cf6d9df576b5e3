import java.util.HashSet;
import java.util.Set;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;

/**
 * An application that uses ZooKeeper's own client and shares no code with rollgate or the adapter. It writes in one
 * session until it receives input, then counts the acknowledged writes that are missing on each server and prints
 * the result as JSON. An expired session is fatal.
 */
public class Writer {
  public static void main(String[] servers) throws Exception {
    Set<String> acknowledged = new HashSet<>();
    long longestGapMs = 0;
    try (ZooKeeper client = new ZooKeeper(String.join(",", servers), 30_000, event -> {})) {
      create(client, "/application");
      System.out.println("ready");
      long last = System.nanoTime();
      for (int i = 0; System.in.available() == 0; i++) {
        Thread.sleep(50);
        try {
          create(client, "/application/" + i);
        } catch (KeeperException.ConnectionLossException unknownOutcome) {
          continue;
        }
        acknowledged.add(Integer.toString(i));
        longestGapMs = Math.max(longestGapMs, (System.nanoTime() - last) / 1_000_000);
        last = System.nanoTime();
      }
    }
    int lost = 0;
    for (String server : servers) {
      try (ZooKeeper client = new ZooKeeper(server, 30_000, event -> {})) {
        Set<String> missing = new HashSet<>(acknowledged);
        client.getChildren("/application", false).forEach(missing::remove);
        lost += missing.size();
      }
    }
    System.out.printf("{\"acknowledged\":%d,\"lost\":%d,\"longestGapMs\":%d}%n", acknowledged.size(), lost, longestGapMs);
  }

  private static void create(ZooKeeper client, String path) throws Exception {
    client.create(path, new byte[0], ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT);
  }
}
