import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import java.util.stream.Stream;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryNTimes;
import org.apache.zookeeper.AsyncCallback.ChildrenCallback;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Op;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooKeeper;

/**
 * The benchmark's loads for Apache's Java client, at its defaults. One JVM runs them all, so it is equally warm for every server.
 *
 * <p>Each line of the input is an order: "start ADDRESSES SESSIONS IN_FLIGHT KIND WRITES_PERCENT BYTES", "count" or "stop". The answer
 * to each is the number of finished operations. Any error ends the program.
 */
public final class Loads {
    private static final int TIMEOUT_MS = 30_000;
    private static final int PARENTS = 100;
    private static final int CHILDREN = 10;

    private static final LongAdder finished = new LongAdder();
    private static volatile boolean running;

    public static void main(String[] arguments) throws Exception {
        BufferedReader orders = new BufferedReader(new InputStreamReader(System.in));
        List<Thread> threads = new ArrayList<>();
        for (String line; (line = orders.readLine()) != null; ) {
            String[] words = line.split(" ");
            if (words[0].equals("start")) {
                threads = start(words);
            } else if (words[0].equals("stop")) {
                running = false;
                for (Thread thread : threads) {
                    thread.join();
                }
            }
            System.out.println(finished.sum());
        }
        System.exit(0);
    }

    private static List<Thread> start(String[] words) throws Exception {
        String[] addresses = words[1].split(",");
        int sessions = Integer.parseInt(words[2]);
        int depth = Integer.parseInt(words[3]) / sessions;
        Mix mix = new Mix(words[4], Integer.parseInt(words[5]), new byte[Integer.parseInt(words[6])]);
        List<Thread> threads = new ArrayList<>();
        for (int n = 0; n < sessions; n++) {
            String address = addresses[n % addresses.length];
            Callable<Void> work = mix.kind.equals("lock") ? contender(address) : pipeline(address, depth, mix);
            threads.add(new Thread(() -> {
                try {
                    work.call();
                } catch (Exception error) {
                    fail(error);
                }
            }));
        }
        running = true;
        threads.forEach(Thread::start);
        return threads;
    }

    /** Keeps requests in flight on one session, as the threads of an application do that share it. */
    private static Callable<Void> pipeline(String address, int depth, Mix mix) throws Exception {
        CountDownLatch connected = new CountDownLatch(1);
        ZooKeeper client = new ZooKeeper(address, TIMEOUT_MS, event -> {
            if (event.getState() == KeeperState.SyncConnected) {
                connected.countDown();
            }
        });
        if (!connected.await(TIMEOUT_MS, TimeUnit.MILLISECONDS)) {
            fail(new IllegalStateException("no session at " + address));
        }
        return () -> {
            Semaphore room = new Semaphore(depth);
            while (running) {
                room.acquire();
                mix.send(client, room);
            }
            room.acquire(depth);
            client.close();
            return null;
        };
    }

    private static Callable<Void> contender(String address) throws Exception {
        // Without the tracker, Curator stays with the server that it is given.
        CuratorFramework client = CuratorFrameworkFactory.builder()
                .connectString(address).retryPolicy(new RetryNTimes(0, 0)).ensembleTracker(false).build();
        client.start();
        if (!client.blockUntilConnected(TIMEOUT_MS, TimeUnit.MILLISECONDS)) {
            fail(new IllegalStateException("no session at " + address));
        }
        InterProcessMutex lock = new InterProcessMutex(client, "/java/lock");
        return () -> {
            while (running) {
                lock.acquire();
                lock.release();
                finished.increment();
            }
            client.close();
            return null;
        };
    }

    private record Mix(String kind, int writesPercent, byte[] data) {
        void send(ZooKeeper client, Semaphore room) {
            boolean writes = ThreadLocalRandom.current().nextInt(100) < writesPercent;
            if (kind.equals("multi")) {
                List<Op> ops = Stream.generate(() -> writes ? Op.setData(key(), data, -1) : Op.getData(key())).limit(5).toList();
                client.multi(ops, (code, path, context, results) -> done(code, room), null);
            } else if (writes) {
                client.setData(key(), data, -1, (code, path, context, stat) -> done(code, room), null);
            } else if (kind.equals("list")) {
                client.getChildren(parent(), false, (ChildrenCallback) (code, path, context, names) -> done(code, room), null);
            } else {
                client.getData(key(), kind.equals("watch"), (code, path, context, bytes, stat) -> done(code, room), null);
            }
        }

        /** Large values have nodes of their own, so that the other loads do not read them. */
        private String parent() {
            return kind.equals("large") ? "/java/large" : "/java/" + ThreadLocalRandom.current().nextInt(PARENTS);
        }

        private String key() {
            return parent() + "/" + ThreadLocalRandom.current().nextInt(CHILDREN);
        }
    }

    private static void done(int code, Semaphore room) {
        if (code != 0) {
            fail(KeeperException.create(KeeperException.Code.get(code)));
        }
        finished.increment();
        room.release();
    }

    private static void fail(Exception error) {
        error.printStackTrace();
        System.exit(1);
    }
}
