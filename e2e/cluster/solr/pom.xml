<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>e2e</groupId><artifactId>solr-image</artifactId><version>1</version>
  <dependencies>
    <!-- Unlike solr-core, it brings all of the Jetty in which Solr runs. -->
    <dependency><groupId>org.apache.solr</groupId><artifactId>solr-test-framework</artifactId><version>9.10.1</version></dependency>
  </dependencies>
</project>
