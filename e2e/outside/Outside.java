import java.util.concurrent.CountDownLatch;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryForever;

/** Curator with its default tracking of the ensemble. It prints its address once that has changed or, with "expire", in its second session. */
public class Outside {
    public static void main(String[] args) throws Exception {
        try (CuratorFramework curator = CuratorFrameworkFactory.newClient(args[0], 4000, 4000, new RetryForever(200))) {
            CountDownLatch lost = new CountDownLatch(1);
            curator.getConnectionStateListenable().addListener((client, state) -> {
                if (state == ConnectionState.LOST) {
                    lost.countDown();
                }
            });
            curator.start();
            curator.create().withMode(org.apache.zookeeper.CreateMode.EPHEMERAL).forPath("/first");
            System.out.println("connected");
            if (args.length > 1) {
                lost.await();
                curator.create().forPath("/second");
            } else {
                while (curator.getZookeeperClient().getCurrentConnectionString().equals(args[0])) {
                    Thread.sleep(50);
                }
            }
            System.out.println("uses " + curator.getZookeeperClient().getCurrentConnectionString());
        }
    }
}
