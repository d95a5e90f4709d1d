<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>e2e</groupId><artifactId>bed</artifactId><version>1</version>
  <dependencies>
    <!-- Apache's client and the logger come from e2e/cluster/apache. -->
    <dependency>
      <groupId>org.apache.curator</groupId><artifactId>curator-framework</artifactId><version>5.9.0</version>
      <exclusions>
        <exclusion><groupId>org.apache.zookeeper</groupId><artifactId>*</artifactId></exclusion>
        <exclusion><groupId>org.slf4j</groupId><artifactId>*</artifactId></exclusion>
      </exclusions>
    </dependency>
  </dependencies>
</project>
