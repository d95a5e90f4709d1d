import java.util.List;
import java.util.stream.Collectors;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hbase.HBaseConfiguration;
import org.apache.hadoop.hbase.zookeeper.ZKWatcher;

/** Lets HBase create its base nodes, as a master does, and prints the ACLs of a public and a private one. */
public class HBase {
    public static void main(String[] arguments) throws Exception {
        Configuration configuration = HBaseConfiguration.create();
        configuration.set("hbase.zookeeper.quorum", arguments[0]);
        configuration.set("hbase.security.authentication", "kerberos");
        configuration.set("hbase.superuser", "admin");
        try (ZKWatcher watcher = new ZKWatcher(configuration, "test", null, true)) {
            watcher.checkAndSetZNodeAcls();
            for (String path : List.of("/hbase", "/hbase/splitWAL")) {
                System.out.println(watcher.getRecoverableZooKeeper().getAcl(path, null).stream()
                    .map(entry -> entry.getId().getScheme() + ":" + entry.getId().getId() + ":" + entry.getPerms())
                    .sorted().collect(Collectors.joining(" ")));
            }
        }
        System.exit(0);
    }
}
