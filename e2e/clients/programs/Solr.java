import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.apache.solr.common.cloud.SolrZkClient;

/** Makes a path with Solr's client, and prints its ACL. System properties choose the credentials and ACLs, as in Solr. */
public class Solr {
    public static void main(String[] arguments) throws Exception {
        try (SolrZkClient client = new SolrZkClient.Builder().withUrl(arguments[0]).withTimeout(30, TimeUnit.SECONDS).build()) {
            client.makePath(arguments[1], "data".getBytes(), true);
            String acl = client.getACL(arguments[1], null).stream()
                .map(entry -> entry.getId().getScheme() + ":" + entry.getId().getId().split(":")[0] + ":" + entry.getPerms())
                .sorted().collect(Collectors.joining(" "));
            System.out.println(new String(client.getData(arguments[1], null, null)) + ", " + acl);
        }
        System.exit(0);
    }
}
