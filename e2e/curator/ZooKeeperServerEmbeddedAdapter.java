package org.apache.curator.test;

import java.io.File;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;
import java.util.concurrent.TimeUnit;

/**
 * Runs zookeeper-node as a process. Curator's class of the same name runs Apache's server in the JVM, and this one hides it by
 * standing first on the class path. Curator makes one object for each start, and keeps ports and data across restarts by itself.
 */
public class ZooKeeperServerEmbeddedAdapter implements ZooKeeperMainFace {
    /** Apache's server reads these system properties. Ours takes them as keys of zoo.cfg. */
    private static final String SERVER_PROPERTIES = "(zookeeper|znode|jute|readonlymode)\\..*";
    private static final long PATIENCE_S = 60;

    private volatile Process process;
    private volatile int port;

    @Override
    public void start(QuorumPeerConfigBuilder builder) {
        try {
            Properties settings = settings(builder);
            port = Integer.parseInt(settings.getProperty("clientPort"));
            Path config = Files.createTempDirectory("conf").resolve("zoo.cfg");
            try (OutputStream file = Files.newOutputStream(config)) {
                settings.store(file, null);
            }
            process = new ProcessBuilder(System.getProperty("node.program"), "serve", config.toString())
                    .redirectErrorStream(true)
                    .redirectOutput(ProcessBuilder.Redirect.appendTo(new File("/dev/stderr")))
                    .start();
            // Curator starts the members of an ensemble in turn, so the first one cannot wait for a quorum.
            boolean isMember = settings.containsKey("server." + builder.getInstanceSpec().getServerId());
            awaitAnswer(isMember ? "(?s).+" : "(?s).*Mode: .*");
        } catch (Exception e) {
            kill();
            throw new FailedServerStartException(e);
        }
    }

    @Override
    public int getClientPort() {
        return port;
    }

    /** Sends SIGTERM. The test fails if the server has crashed meanwhile, or does not stop cleanly. */
    @Override
    public void close() {
        if (process != null) {
            process.destroy();
            int code = awaitExit();
            if (code != 0) {
                throw new IllegalStateException("zookeeper-node ended with code " + code);
            }
        }
    }

    /** Sends SIGKILL. */
    @Override
    public void kill() {
        if (process != null) {
            process.destroyForcibly();
            awaitExit();
        }
    }

    private static Properties settings(QuorumPeerConfigBuilder builder) throws Exception {
        Properties settings = new Properties();
        for (String name : System.getProperties().stringPropertyNames()) {
            if (name.matches(SERVER_PROPERTIES)) {
                settings.setProperty(name, System.getProperty(name));
            }
        }
        builder.buildProperties().forEach((key, value) -> settings.setProperty(key.toString(), value.toString()));
        if (settings.getProperty("clientPort").equals("0")) {
            settings.setProperty("clientPort", Integer.toString(InstanceSpec.getRandomPort()));
        }
        settings.setProperty("4lw.commands.whitelist", "*");
        return settings;
    }

    /** Waits until the answer to `srvr` matches the pattern. */
    private void awaitAnswer(String pattern) throws IOException, InterruptedException {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(PATIENCE_S);
        String last = "nothing";
        while (System.nanoTime() < deadline) {
            if (process.waitFor(10, TimeUnit.MILLISECONDS)) {
                throw new IOException("zookeeper-node ended at its start with code " + process.exitValue());
            }
            try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
                socket.setSoTimeout(5000);
                socket.getOutputStream().write("srvr".getBytes(StandardCharsets.UTF_8));
                last = new String(socket.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
                if (last.matches(pattern)) {
                    return;
                }
            } catch (IOException e) {
                last = e.toString();
            }
        }
        throw new IOException("zookeeper-node does not serve; the last answer was: " + last);
    }

    /** Waits even if the test has interrupted its own thread. */
    private int awaitExit() {
        int code = process.onExit().orTimeout(PATIENCE_S, TimeUnit.SECONDS).join().exitValue();
        process = null;
        return code;
    }
}
