import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import javax.security.auth.login.Configuration;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.api.ACLProvider;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryOneTime;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.client.ZKClientConfig;
import org.apache.zookeeper.data.ACL;
import org.apache.zookeeper.data.Id;

/**
 * Opens one session for each line of input, and answers with one line. The fields of a line are separated by tabs: the
 * address, settings (zookeeper.KEY=VALUE), and steps. The first step that fails ends the session.
 */
public class Probe {
    private final ZKClientConfig config = new ZKClientConfig();
    private final Semaphore connected = new Semaphore(0);
    private String address;
    private ZooKeeper zk;

    public static void main(String[] arguments) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = input.readLine()) != null; ) {
            Configuration.getConfiguration().refresh();
            System.out.println(new Probe().session(List.of(line.split("\t"))));
        }
        System.exit(0);
    }

    private String session(List<String> fields) throws Exception {
        address = fields.get(0);
        List<String> steps = new ArrayList<>();
        for (String field : fields.subList(1, fields.size())) {
            if (field.startsWith("zookeeper.")) {
                config.setProperty(field.split("=", 2)[0], field.split("=", 2)[1]);
            } else {
                steps.add(field);
            }
        }
        zk = new ZooKeeper(address, 20_000, event -> connected.release(isSettled(event.getState()) ? 1 : 0), config);
        List<String> results = new ArrayList<>();
        if (mustAwaitLogin() && !connected.tryAcquire(15, TimeUnit.SECONDS)) {
            results.add("the login does not end");
        }
        try {
            for (String step : steps) {
                results.add(step(step.split(" ", 3)));
            }
        } catch (KeeperException error) {
            results.add(error.code().name());
        } catch (Exception error) {
            results.add(error.toString());
        }
        // Closing takes up to a second after a refusal, and no case waits for it.
        new Thread(this::close).start();
        results.removeIf(String::isEmpty);
        return results.isEmpty() ? "ok" : String.join("; ", results);
    }

    /**
     * With Netty, one thread of the client lets requests out after a SASL login, and another notes that the login has ended. An
     * answer that arrives in between is taken for a token, and its caller waits forever.
     */
    private boolean mustAwaitLogin() {
        return config.isSaslClientEnabled() && config.getBoolean(ZKClientConfig.SECURE_CLIENT);
    }

    private boolean isSettled(KeeperState state) {
        if (mustAwaitLogin()) {
            return state == KeeperState.SaslAuthenticated || state == KeeperState.AuthFailed;
        }
        return state == KeeperState.SyncConnected;
    }

    private String step(String[] words) throws Exception {
        switch (words[0]) {
            case "who":
                // whoAmI hides errors, so another request goes first.
                zk.exists("/", false);
                return zk.whoAmI().stream().filter(id -> !id.getAuthScheme().equals("ip"))
                    .map(id -> id.getAuthScheme() + ":" + id.getUser()).sorted().collect(Collectors.joining(" "));
            case "acl":
                return zk.getACL(words[1], null).stream().map(acl -> acl.getId().getScheme() + ":" + acl.getId().getId())
                    .sorted().collect(Collectors.joining(" "));
            case "create":
                String[] id = words[2].split(":", 2);
                zk.create(words[1], new byte[0], new ArrayList<>(List.of(new ACL(ZooDefs.Perms.ALL, new Id(id[0], id[1])))), CreateMode.PERSISTENT);
                return "";
            case "get":
                zk.getData(words[1], false, null);
                return "";
            case "large":
                zk.setData(words[1], new byte[1_000_000], -1);
                return zk.getData(words[1], false, null).length + " bytes";
            case "digest":
                zk.addAuthInfo("digest", words[1].getBytes(StandardCharsets.UTF_8));
                return "";
            case "reconnect":
                connected.drainPermits();
                zk.getTestable().closeSocket();
                return connected.tryAcquire(15, TimeUnit.SECONDS) ? "" : "not connected";
            case "lock":
                return lock(words[1]);
            default:
                throw new IllegalArgumentException(words[0]);
        }
    }

    /** Two clients of Curator take the same lock in turn. */
    private String lock(String path) throws Exception {
        try (CuratorFramework one = curator(); CuratorFramework two = curator()) {
            InterProcessMutex first = new InterProcessMutex(one, path), second = new InterProcessMutex(two, path);
            boolean excludes = first.acquire(10, TimeUnit.SECONDS) && !second.acquire(300, TimeUnit.MILLISECONDS);
            String owners = step(new String[] {"acl", path + "/" + one.getChildren().forPath(path).get(0)});
            first.release();
            return excludes && second.acquire(10, TimeUnit.SECONDS) ? "in turn, " + owners : "not in turn";
        }
    }

    private CuratorFramework curator() throws Exception {
        ACLProvider creator = new ACLProvider() {
            public List<ACL> getDefaultAcl() {
                return ZooDefs.Ids.CREATOR_ALL_ACL;
            }

            public List<ACL> getAclForPath(String path) {
                return getDefaultAcl();
            }
        };
        CuratorFramework client = CuratorFrameworkFactory.builder().connectString(address).zkClientConfig(config)
            .aclProvider(creator).retryPolicy(new RetryOneTime(100)).build();
        client.start();
        client.blockUntilConnected(10, TimeUnit.SECONDS);
        return client;
    }

    private void close() {
        try {
            zk.close();
        } catch (InterruptedException error) {
            Thread.currentThread().interrupt();
        }
    }
}
