import java.util.Arrays;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryOneTime;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;

/** Two clients of Curator, one with a local session and one with a global one. They print what they can do until the input ends. */
public class Readers {
    public static void main(String[] args) throws Exception {
        new Thread(() -> run(args[0], "local", CreateMode.PERSISTENT)).start();
        new Thread(() -> run(args[0], "global", CreateMode.EPHEMERAL)).start();
        System.in.readAllBytes();
        System.exit(0);
    }

    static void run(String servers, String name, CreateMode mode) {
        try (CuratorFramework client = CuratorFrameworkFactory.builder().connectString(servers).canBeReadOnly(true)
                .sessionTimeoutMs(10_000).connectionTimeoutMs(10_000).retryPolicy(new RetryOneTime(100)).build()) {
            client.start();
            client.blockUntilConnected();
            client.create().forPath("/" + name, name.getBytes());
            client.create().withMode(mode).forPath("/" + name + "/child");
            while (true) {
                System.out.println(name + " " + attempt(client, name));
                Thread.sleep(200);
            }
        } catch (Exception error) {
            error.printStackTrace();
        }
    }

    static String attempt(CuratorFramework client, String name) throws Exception {
        try {
            if (!Arrays.equals(client.getData().forPath("/" + name), name.getBytes())) {
                return "reads wrong data";
            }
            try {
                client.setData().forPath("/" + name, name.getBytes());
                return "writes";
            } catch (KeeperException.NotReadOnlyException refused) {
                return "only reads";
            }
        } catch (KeeperException error) {
            return "fails with " + error.code();
        }
    }
}
