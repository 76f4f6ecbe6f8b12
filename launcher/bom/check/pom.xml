<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>

  <!-- A program that embeds pgregent: it has not this project's parent, and knows no versions but the BOM's. -->
  <parent>
    <groupId>org.pgregent</groupId>
    <artifactId>pgregent-bom</artifactId>
    <version>0.1.0-SNAPSHOT</version>
  </parent>

  <artifactId>pgregent-bom-check</artifactId>
  <packaging>pom</packaging>

  <name>pgregent :: bom :: check</name>
  <description>Fails if a library comes in two versions to programs that use the BOM</description>

  <dependencies>
    <dependency>
      <groupId>org.pgregent</groupId>
      <artifactId>dcs-consul</artifactId>
    </dependency>
    <dependency>
      <groupId>org.pgregent</groupId>
      <artifactId>dcs-kubernetes</artifactId>
    </dependency>
    <dependency>
      <groupId>org.pgregent</groupId>
      <artifactId>dcs-etcd</artifactId>
    </dependency>
    <dependency>
      <groupId>org.pgregent</groupId>
      <artifactId>dcs-zookeeper</artifactId>
    </dependency>
    <dependency>
      <groupId>org.pgregent</groupId>
      <artifactId>pgregent-agent</artifactId>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-enforcer-plugin</artifactId>
        <version>3.7.0</version>
        <executions>
          <execution>
            <id>one-version-of-each-library</id>
            <goals>
              <goal>enforce</goal>
            </goals>
            <configuration>
              <rules>
                <dependencyConvergence />
                <requireUpperBoundDeps />
              </rules>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
