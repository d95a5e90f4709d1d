import java.util.List;
import org.apache.helix.HelixAdmin;
import org.apache.helix.HelixManager;
import org.apache.helix.HelixManagerFactory;
import org.apache.helix.InstanceType;
import org.apache.helix.examples.LeaderStandbyStateModelFactory;
import org.apache.helix.manager.zk.ZKHelixAdmin;
import org.apache.helix.model.ExternalView;
import org.apache.helix.model.InstanceConfig;
import org.apache.helix.model.LeaderStandbySMD;

/** A controller and two participants. A round adds a resource, and waits until each partition has a leader and a standby. */
class Helix extends Application {
    private static final String CLUSTER = "shop";
    private static final int PARTITIONS = 4;
    private final HelixAdmin admin;

    Helix() throws Exception {
        System.getProperties().putAll(settings());
        String address = System.getProperty("zkSvr");
        admin = new ZKHelixAdmin.Builder().setZkAddress(address).build();
        admin.addCluster(CLUSTER);
        admin.addStateModelDef(CLUSTER, LeaderStandbySMD.name, LeaderStandbySMD.build());
        for (String name : List.of("localhost_1", "localhost_2")) {
            admin.addInstance(CLUSTER, InstanceConfig.toInstanceConfig(name));
            HelixManager participant = HelixManagerFactory.getZKHelixManager(CLUSTER, name, InstanceType.PARTICIPANT, address);
            participant.getStateMachineEngine().registerStateModelFactory(LeaderStandbySMD.name, new LeaderStandbyStateModelFactory(0));
            participant.connect();
        }
        HelixManagerFactory.getZKHelixManager(CLUSTER, "controller", InstanceType.CONTROLLER, address).connect();
    }

    @Override
    void work(int round) throws Exception {
        admin.addResource(CLUSTER, "table" + round, PARTITIONS, LeaderStandbySMD.name);
        admin.rebalance(CLUSTER, "table" + round, 2);
        await(() -> isServed(round));
    }

    @Override
    void verify(List<Integer> rounds) throws Exception {
        for (int round : rounds) {
            String table = "table" + round;
            expect(true, admin.getResourceIdealState(CLUSTER, table) != null, table + " is kept");
            // Helix spreads the leaders of a resource that is served already, and a partition has none while its leader moves.
            await(() -> isServed(round));
        }
    }

    private boolean isServed(int round) {
        ExternalView view = admin.getResourceExternalView(CLUSTER, "table" + round);
        return view != null && PARTITIONS == view.getPartitionSet().stream()
            .filter(partition -> view.getStateMap(partition).values().containsAll(List.of("LEADER", "STANDBY")))
            .count();
    }
}
