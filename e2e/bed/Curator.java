import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.ExponentialBackoffRetry;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.data.Stat;

/** The bed's clients of Curator. It has no default for retries, so they take the policy of its manual. */
public class Curator extends Client {
    private CuratorFramework curator;

    public static void main(String[] arguments) throws Exception {
        start(arguments, Curator::new);
    }

    void connect() {
        curator = CuratorFrameworkFactory.builder().connectString(hosts).sessionTimeoutMs(SESSION_MS)
            .retryPolicy(new ExponentialBackoffRetry(1000, 3)).build();
        curator.getConnectionStateListenable().addListener((client, state) -> {
            if (state.isConnected()) {
                say("connected");
            } else if (state == ConnectionState.LOST) {
                expired();
            }
        });
        curator.start();
    }

    void create(String node, CreateMode mode) throws Exception {
        curator.create().withMode(mode).forPath(node, EMPTY);
    }

    void set(String node) throws Exception {
        curator.setData().forPath(node, EMPTY);
    }

    int get(String node, Watcher watcher) throws Exception {
        Stat stat = new Stat();
        var read = curator.getData().storingStatIn(stat);
        (watcher == null ? read : read.usingWatcher(watcher)).forPath(node);
        return stat.getVersion();
    }
}
