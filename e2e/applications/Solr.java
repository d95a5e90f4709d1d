import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Properties;
import org.apache.solr.client.solrj.SolrClient;
import org.apache.solr.client.solrj.SolrQuery;
import org.apache.solr.client.solrj.request.CollectionAdminRequest;
import org.apache.solr.common.SolrInputDocument;
import org.apache.solr.embedded.JettyConfig;
import org.apache.solr.embedded.JettySolrRunner;

/** Two nodes of SolrCloud with two shards of two replicas. A round indexes a document, makes an alias, and searches through it. */
class Solr extends Application {
    private final SolrClient client;

    Solr() throws Exception {
        System.getProperties().putAll(settings());
        Path config = folder("config");
        Files.writeString(config.resolve("solrconfig.xml"), CONFIG);
        Files.writeString(config.resolve("schema.xml"), SCHEMA);
        JettySolrRunner first = node("one");
        node("two");
        first.getCoreContainer().getConfigSetService().uploadConfig("books", config, true);
        client = first.newClient();
        CollectionAdminRequest.createCollection("books", "books", 2, 2).process(client);
    }

    private static JettySolrRunner node(String name) throws Exception {
        Path home = folder(name);
        Files.writeString(home.resolve("solr.xml"), NODE);
        JettySolrRunner node = new JettySolrRunner(home.toString(), new Properties(), JettyConfig.builder().build());
        node.start();
        return node;
    }

    @Override
    void work(int round) throws Exception {
        client.add("books", new SolrInputDocument("id", "book" + round));
        client.commit("books");
        CollectionAdminRequest.createAlias("shelf" + round, "books").process(client);
        verify(List.of(round));
    }

    @Override
    void verify(List<Integer> rounds) throws Exception {
        for (int round : rounds) {
            SolrQuery query = new SolrQuery("id:book" + round);
            expect(1L, client.query("shelf" + round, query).getResults().getNumFound(), "hits of " + query);
        }
    }

    private static final String NODE = """
        <solr><solrcloud>
          <str name="host">127.0.0.1</str>
          <int name="hostPort">${hostPort}</int>
          <str name="hostContext">solr</str>
          <int name="zkClientTimeout">${zkClientTimeout:30000}</int>
        </solrcloud></solr>""";

    private static final String CONFIG = """
        <config>
          <luceneMatchVersion>LATEST</luceneMatchVersion>
          <updateHandler class="solr.DirectUpdateHandler2"><updateLog/></updateHandler>
          <requestHandler name="/select" class="solr.SearchHandler"/>
        </config>""";

    private static final String SCHEMA = """
        <schema name="books" version="1.7">
          <fieldType name="string" class="solr.StrField"/>
          <fieldType name="long" class="solr.LongPointField"/>
          <field name="id" type="string"/>
          <field name="_version_" type="long"/>
          <uniqueKey>id</uniqueKey>
        </schema>""";
}
