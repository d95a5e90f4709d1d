// A server node of Apache Ignite that finds the others through ZooKeeper. It prints the size of its cluster whenever that changes.
//
//   java IgniteNode.java CONNECT_STRING PORT WORK_FOLDER

import org.apache.ignite.Ignite;
import org.apache.ignite.Ignition;
import org.apache.ignite.configuration.IgniteConfiguration;
import org.apache.ignite.spi.communication.tcp.TcpCommunicationSpi;
import org.apache.ignite.spi.discovery.zk.ZookeeperDiscoverySpi;

public class IgniteNode {
    public static void main(String[] arguments) throws Exception {
        System.setProperty("IGNITE_UPDATE_NOTIFIER", "false");
        ZookeeperDiscoverySpi discovery = new ZookeeperDiscoverySpi();
        discovery.setZkConnectionString(arguments[0]);
        discovery.setSessionTimeout(10_000);
        Ignite ignite = Ignition.start(new IgniteConfiguration()
            .setLocalHost("127.0.0.1")
            .setDiscoverySpi(discovery)
            .setCommunicationSpi(new TcpCommunicationSpi().setLocalPort(Integer.parseInt(arguments[1])))
            .setConnectorConfiguration(null)
            .setClientConnectorConfiguration(null)
            .setWorkDirectory(arguments[2]));
        // This throws if the node has stopped itself.
        for (int last = 0; ; Thread.sleep(100)) {
            int size = ignite.cluster().nodes().size();
            if (size != last) {
                System.out.println("cluster of " + size);
            }
            last = size;
        }
    }
}
