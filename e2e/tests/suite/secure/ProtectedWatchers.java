import java.util.concurrent.Callable;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.ZooKeeper;

/** For each server, a plain client and a CuratorCache that print what they see below /p, until the input ends. */
public class ProtectedWatchers {
    public static void main(String[] servers) throws Exception {
        for (String server : servers) {
            plain(server);
            cache(server);
        }
        System.in.readAllBytes();
        System.exit(0);
    }

    /** It reads again only after an event, so it sees a change only if the server has kept or triggered its watch. */
    static void plain(String server) throws Exception {
        ZooKeeper client = new ZooKeeper(server, 40_000, event -> { });
        String name = "java " + server;
        follow(name + " data", watcher -> () -> new String(client.getData("/p/data", watcher, null)));
        follow(name + " list", watcher -> () -> client.getChildren("/p/list", watcher).size());
        for (int n = 1; n < 10; n++) {
            int number = n;
            follow(name + " born", watcher -> () -> client.exists("/p/born-" + number, watcher) == null ? 0 : number);
        }
    }

    interface Read {
        Callable<Object> with(Watcher watcher);
    }

    static void follow(String label, Read read) {
        Watcher watcher = event -> {
            if (event.getType() != Watcher.Event.EventType.None) {
                follow(label, read);
            }
        };
        while (true) {
            try {
                System.out.println(label + " " + read.with(watcher).call());
                return;
            } catch (KeeperException.ConnectionLossException again) {
                System.err.println(label + ": the connection was lost in a read");
            } catch (Exception error) {
                throw new IllegalStateException(error);
            }
        }
    }

    static void cache(String server) {
        CuratorFramework client = CuratorFrameworkFactory.builder().connectString(server).ensembleTracker(false)
                .sessionTimeoutMs(40_000).retryPolicy(new RetryForever(100)).build();
        client.start();
        CuratorCache cache = CuratorCache.build(client, "/p");
        cache.listenable().addListener((type, before, node) -> {
            String path = node.getPath();
            String seen = path.equals("/p/data") ? "data " + new String(node.getData()) : path.replaceAll("/p/(list|born).", "$1 ");
            System.out.println("curator " + server + " " + seen);
        });
        cache.start();
    }
}
