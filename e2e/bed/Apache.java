import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.data.Stat;

/** The bed's clients of Apache's Java library. */
public class Apache extends Client {
    private ZooKeeper zk;

    public static void main(String[] arguments) throws Exception {
        start(arguments, Apache::new);
    }

    void connect() throws Exception {
        zk = new ZooKeeper(hosts, SESSION_MS, event -> {
            if (event.getState() == Watcher.Event.KeeperState.SyncConnected) {
                say("connected");
            }
        });
    }

    /** A handle whose session has expired is dead for good. */
    private ZooKeeper alive() throws Exception {
        if (!zk.getState().isAlive()) {
            expired();
            connect();
        }
        return zk;
    }

    void create(String node, CreateMode mode) throws Exception {
        alive().create(node, EMPTY, ZooDefs.Ids.OPEN_ACL_UNSAFE, mode);
    }

    void set(String node) throws Exception {
        alive().setData(node, EMPTY, -1);
    }

    int get(String node, Watcher watcher) throws Exception {
        Stat stat = new Stat();
        alive().getData(node, watcher, stat);
        return stat.getVersion();
    }
}
