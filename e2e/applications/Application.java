import java.io.IOException;
import java.io.Reader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.Callable;

/** The frame of the Java applications. e2e/src/applications.rs describes how a test talks to them. */
abstract class Application {
    /** Does some usual work that needs ZooKeeper. */
    abstract void work(int round) throws Exception;

    /** Fails unless the results of these rounds are there. */
    abstract void verify(List<Integer> rounds) throws Exception;

    public static void main(String[] args) {
        int code = 0;
        try {
            ((Application) Class.forName(args[0]).getDeclaredConstructor().newInstance()).run();
        } catch (Throwable failure) {
            failure.printStackTrace();
            code = 1;
        }
        // The servers' threads would keep the process alive.
        Runtime.getRuntime().halt(code);
    }

    private void run() throws Exception {
        List<Integer> done = new ArrayList<>();
        for (int round = 1; !Files.exists(Path.of("stop")); round++) {
            try {
                work(round);
                done.add(round);
                System.out.println("round done");
            } catch (Exception failure) {
                failure.printStackTrace();
                System.out.println("round failed");
            }
            Thread.sleep(100);
        }
        verify(done);
    }

    static Properties settings() throws IOException {
        Properties settings = new Properties();
        try (Reader file = Files.newBufferedReader(Path.of("settings"))) {
            settings.load(file);
        }
        return settings;
    }

    static Path folder(String name) throws IOException {
        return Files.createDirectories(Path.of(name)).toAbsolutePath();
    }

    /** A wrong result ends the program, while an exception only fails a round. */
    static void expect(Object wanted, Object found, String what) {
        if (!wanted.equals(found)) {
            throw new AssertionError(what + ": expected " + wanted + ", found " + found);
        }
    }

    static void await(Callable<Boolean> condition) throws Exception {
        while (!condition.call()) {
            Thread.sleep(100);
        }
    }
}
