import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher;

/** The steps that the bed's clients of Apache's library and of Curator share. README.md describes arguments, steps and events. */
abstract class Client {
    static final int SESSION_MS = 10_000, STEP_MS = 250, RETRY_MS = 50;
    static final byte[] EMPTY = {};
    static String hosts, path;
    static int count;

    private int number, watched, latest;
    private boolean holds;
    private volatile boolean fired = true;
    /** A change of the connection does not count, so the watch must survive it. */
    private final Watcher watcher = event -> {
        if (event.getType() != Watcher.Event.EventType.None) {
            fired = true;
        }
    };

    abstract void connect() throws Exception;

    abstract void create(String node, CreateMode mode) throws Exception;

    abstract void set(String node) throws Exception;

    /** Reads the node, and returns its version. The watcher may be null. */
    abstract int get(String node, Watcher watcher) throws Exception;

    void say(String event) {
        System.out.print("bed " + System.currentTimeMillis() + " " + number + " " + event + "\n");
    }

    void expired() {
        fired = true;
        say("expired");
    }

    private void write() throws Exception {
        try {
            set(path + "-" + number);
        } catch (KeeperException.NoNodeException missing) {
            if (holds) {
                say("gone");
            }
            holds = false;
            ensure(path + "-" + number, CreateMode.EPHEMERAL);
        }
        holds = true;
    }

    private void ensure(String node, CreateMode mode) throws Exception {
        try {
            create(node, mode);
        } catch (KeeperException.NodeExistsException there) {
            // Another client has created it, or an attempt whose answer was lost.
        }
    }

    private void read() throws Exception {
        if (!fired) {
            latest = get(path, null);
            return;
        }
        fired = false;
        try {
            watched = latest = get(path, watcher);
        } catch (KeeperException failure) {
            fired = true;
            throw failure;
        }
    }

    private boolean attempt(int step) throws Exception {
        try {
            if (step == 0) {
                ensure(path, CreateMode.PERSISTENT);
            }
            if (step % 2 == 1) {
                read();
            } else if (step % (4 * count) == 4 * number + 2) {
                set(path);
            } else {
                write();
            }
            return true;
        } catch (KeeperException.ConnectionLossException | KeeperException.SessionExpiredException lost) {
            return false;
        }
    }

    private void run() {
        try {
            connect();
            for (int step = 0; ; step++) {
                long began = System.nanoTime();
                while (!attempt(step)) {
                    Thread.sleep(RETRY_MS);
                }
                long waited = (System.nanoTime() - began) / 1_000_000;
                if (waited >= RETRY_MS) {
                    say("waited " + waited);
                }
                if (step % 4 == 3) {
                    say("versions " + watched + " " + latest);
                }
                Thread.sleep(STEP_MS);
            }
        } catch (Throwable failure) {
            failure.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }

    static void start(String[] arguments, java.util.function.Supplier<Client> library) throws Exception {
        hosts = arguments[0];
        count = Integer.parseInt(arguments[1]);
        path = arguments[2];
        if (arguments.length > 3) {
            System.setProperty("zookeeper.client.secure", "true");
            System.setProperty("zookeeper.clientCnxnSocket", "org.apache.zookeeper.ClientCnxnSocketNetty");
            for (String store : new String[] {"key", "trust"}) {
                System.setProperty("zookeeper.ssl." + store + "Store.location", arguments[3] + "/" + store + "store.p12");
                System.setProperty("zookeeper.ssl." + store + "Store.password", Files.readString(Path.of(arguments[3], "password")));
            }
        }
        for (int number = 0; number < count; number++) {
            Client client = library.get();
            client.number = number;
            new Thread(client::run).start();
            Thread.sleep(STEP_MS / count);
        }
    }
}
