import java.util.List;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hbase.HBaseConfiguration;
import org.apache.hadoop.hbase.LocalHBaseCluster;
import org.apache.hadoop.hbase.TableName;
import org.apache.hadoop.hbase.client.*;
import org.apache.hadoop.hbase.util.Bytes;
import org.apache.hadoop.metrics2.lib.DefaultMetricsSystem;

/** A master and two region servers on local files. A round finds them through ZooKeeper, creates a table, and writes a row. */
class HBase extends Application {
    private static final byte[] NAME = Bytes.toBytes("a");
    private final Configuration config = HBaseConfiguration.create();

    HBase() throws Exception {
        settings().forEach((key, value) -> config.set((String) key, (String) value));
        config.set("hbase.tmp.dir", folder("data").toString());
        config.set("hbase.rootdir", folder("root").toUri().toString());
        config.set("hbase.unsafe.stream.capability.enforce", "false");
        config.set("hbase.wal.provider", "filesystem");
        config.set("hbase.master.hostname", "localhost");
        config.set("hbase.unsafe.regionserver.hostname", "localhost");
        for (String server : List.of("hbase.master", "hbase.regionserver")) {
            config.set(server + ".ipc.address", "127.0.0.1");
            config.set(server + ".port", "0");
            config.set(server + ".info.port", "-1");
        }
        DefaultMetricsSystem.setMiniClusterMode(true);
        LocalHBaseCluster cluster = new LocalHBaseCluster(config, 1, 2);
        cluster.startup();
        await(() -> cluster.getActiveMaster().getServerManager().countOfRegionServers() == 2);
    }

    @Override
    void work(int round) throws Exception {
        try (Connection connection = ConnectionFactory.createConnection(config)) {
            ColumnFamilyDescriptor family = ColumnFamilyDescriptorBuilder.of(NAME);
            connection.getAdmin().createTable(TableDescriptorBuilder.newBuilder(table(round)).setColumnFamily(family).build());
            connection.getTable(table(round)).put(new Put(NAME).addColumn(NAME, NAME, Bytes.toBytes(round)));
        }
    }

    @Override
    void verify(List<Integer> rounds) throws Exception {
        try (Connection connection = ConnectionFactory.createConnection(config)) {
            // A region server ends if it loses its session.
            expect(2, connection.getAdmin().getRegionServers().size(), "region servers");
            for (int round : rounds) {
                expect(round, Bytes.toInt(connection.getTable(table(round)).get(new Get(NAME)).value()), "the row");
            }
        }
    }

    private static TableName table(int round) {
        return TableName.valueOf("table" + round);
    }
}
