import java.util.EnumSet;
import javax.servlet.DispatcherType;
import org.apache.solr.servlet.CoreContainerProvider;
import org.apache.solr.servlet.SolrDispatchFilter;
import org.eclipse.jetty.http2.server.HTTP2CServerConnectionFactory;
import org.eclipse.jetty.rewrite.handler.RewriteHandler;
import org.eclipse.jetty.rewrite.handler.RewritePatternRule;
import org.eclipse.jetty.server.HttpConfiguration;
import org.eclipse.jetty.server.HttpConnectionFactory;
import org.eclipse.jetty.server.Server;
import org.eclipse.jetty.server.ServerConnector;
import org.eclipse.jetty.servlet.DefaultServlet;
import org.eclipse.jetty.servlet.ServletContextHandler;

/** One node of SolrCloud in Jetty. Solr's own runner for tests listens only on loopback. */
class Node {
    public static void main(String[] args) throws Exception {
        Server server = new Server();
        HttpConfiguration http = new HttpConfiguration();
        // Nodes call each other with HTTP/2.
        ServerConnector port = new ServerConnector(server, new HttpConnectionFactory(http), new HTTP2CServerConnectionFactory(http));
        port.setPort(Integer.getInteger("jetty.port"));
        server.addConnector(port);

        ServletContextHandler solr = new ServletContextHandler();
        solr.setContextPath("/solr");
        solr.addEventListener(new CoreContainerProvider());
        solr.addFilter(SolrDispatchFilter.class, "/*", EnumSet.of(DispatcherType.REQUEST));
        solr.addServlet(DefaultServlet.class, "/");

        // The operator moves replicas with the second version of the API.
        RewriteHandler second = new RewriteHandler();
        second.setRewritePathInfo(false);
        second.addRule(new RewritePatternRule("/api/*", "/solr/____v2"));
        second.setHandler(solr);
        server.setHandler(second);
        server.setStopAtShutdown(true);
        server.start();
        server.join();
    }
}
