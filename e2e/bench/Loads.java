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
import org.apache.zookeeper.AsyncCallback.DataCallback;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Op;
import org.apache.zookeeper.WatchedEvent;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooDefs.Ids;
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
    private static final int TABLES = 4_000;
    private static final int PARTED_TABLES = 10;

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
        List<Callable<Void>> works = new ArrayList<>();
        switch (mix.kind) {
            case "state" -> works.add(watchers(addresses, sessions, "/java/state", mix.data, 0));
            case "tables" -> works.add(watchers(addresses, sessions, "/java/tables", mix.data, TABLES));
            default -> {
                for (int n = 0; n < sessions; n++) {
                    String address = addresses[n % addresses.length];
                    Sender sender = mix.kind.equals("parts") ? new Replica(n % PARTED_TABLES, mix) : mix;
                    works.add(mix.kind.equals("lock") ? contender(address) : pipeline(address, depth, sender));
                }
            }
        }
        List<Thread> threads = works.stream().map(Loads::thread).toList();
        running = true;
        threads.forEach(Thread::start);
        return threads;
    }

    private static Thread thread(Callable<Void> work) {
        return new Thread(() -> {
            try {
                work.call();
            } catch (Exception error) {
                fail(error);
            }
        });
    }

    private static ZooKeeper connect(String address) throws Exception {
        CountDownLatch connected = new CountDownLatch(1);
        ZooKeeper client = new ZooKeeper(address, TIMEOUT_MS, event -> {
            if (event.getState() == KeeperState.SyncConnected) {
                connected.countDown();
            }
        });
        if (!connected.await(TIMEOUT_MS, TimeUnit.MILLISECONDS)) {
            fail(new IllegalStateException("no session at " + address));
        }
        return client;
    }

    /** Keeps requests in flight on one session, as the threads of an application do that share it. */
    private static Callable<Void> pipeline(String address, int depth, Sender sender) throws Exception {
        ZooKeeper client = connect(address);
        return () -> {
            Semaphore room = new Semaphore(depth);
            while (running) {
                room.acquire();
                sender.send(client, room);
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

    /** One session changes a node, and waits until all others have read it again, and so many tables. An operation is a read. */
    private static Callable<Void> watchers(String[] addresses, int sessions, String path, byte[] data, int tables) throws Exception {
        Semaphore reads = new Semaphore(0);
        List<Reader> readers = new ArrayList<>();
        for (int n = 0; n < sessions; n++) {
            readers.add(new Reader(connect(addresses[n % addresses.length]), path, tables, reads));
        }
        ZooKeeper writer = connect(addresses[0]);
        return () -> {
            readers.forEach(Reader::read);
            for (reads.acquire(sessions * (1 + tables)); running; reads.acquire(sessions * (1 + tables))) {
                writer.setData(path, data, -1);
            }
            // Each close sleeps for a tenth of a second.
            List<Thread> closing = readers.stream().map(reader -> thread(reader::close)).toList();
            closing.forEach(Thread::start);
            for (Thread thread : closing) {
                thread.join();
            }
            writer.close();
            return null;
        };
    }

    private record Reader(ZooKeeper client, String path, int tables, Semaphore reads) implements Watcher {
        @Override
        public void process(WatchedEvent event) {
            if (event.getType() == Event.EventType.NodeDataChanged) {
                read();
            }
        }

        void read() {
            DataCallback count = (code, name, context, bytes, stat) -> done(code, reads);
            client.getData(path, this, count, null);
            for (int table = 0; table < tables; table++) {
                client.getData(path + "/" + table, true, count, null);
            }
        }

        Void close() throws InterruptedException {
            client.close();
            return null;
        }
    }

    private interface Sender {
        /** Sends one request, whose answer gives back its room. */
        void send(ZooKeeper client, Semaphore room);
    }

    /** A replica of ClickHouse. A write replaces a part of its table. A third of the reads list the parts of any table. */
    private static final class Replica implements Sender {
        private final String table;
        private final Mix mix;
        // No part of an earlier run has such a number.
        private long block = System.nanoTime();
        private String lastPart;

        Replica(int table, Mix mix) {
            this.table = "/java/parts/" + table;
            this.mix = mix;
        }

        @Override
        public void send(ZooKeeper client, Semaphore room) {
            ThreadLocalRandom random = ThreadLocalRandom.current();
            if (random.nextInt(100) < mix.writesPercent) {
                String part = table + "/all_" + block++ + "_0";
                List<Op> ops = new ArrayList<>();
                ops.add(Op.create(part, mix.data, Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT));
                ops.add(Op.setData(mix.key(), mix.data, -1));
                if (lastPart != null) {
                    ops.add(Op.delete(lastPart, -1));
                }
                lastPart = part;
                client.multi(ops, (code, path, context, results) -> done(code, room), null);
            } else if (random.nextInt(3) == 0) {
                String any = "/java/parts/" + random.nextInt(PARTED_TABLES);
                client.getChildren(any, false, (ChildrenCallback) (code, path, context, names) -> done(code, room), null);
            } else {
                client.getData(mix.key(), false, (code, path, context, bytes, stat) -> done(code, room), null);
            }
        }
    }

    private record Mix(String kind, int writesPercent, byte[] data) implements Sender {
        @Override
        public void send(ZooKeeper client, Semaphore room) {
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
