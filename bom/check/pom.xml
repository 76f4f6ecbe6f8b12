<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>

  <!-- This stands for an application that embeds pgregent: it knows only the versions in the BOM. -->
  <parent>
    <groupId>org.pgregent</groupId>
    <artifactId>pgregent-bom</artifactId>
    <version>0.1.0-SNAPSHOT</version>
  </parent>

  <artifactId>pgregent-bom-check</artifactId>
  <packaging>pom</packaging>

  <name>pgregent :: bom :: check</name>
  <description>Fails if an application that uses the BOM would get modules of one library in different versions</description>

  <dependencies>
    <dependency>
      <groupId>org.pgregent</groupId>
      <artifactId>pgregent-dcs-consul</artifactId>
    </dependency>
    <dependency>
      <groupId>org.pgregent</groupId>
      <artifactId>pgregent-dcs-kubernetes</artifactId>
    </dependency>
    <dependency>
      <groupId>org.pgregent</groupId>
      <artifactId>pgregent-dcs-etcd</artifactId>
    </dependency>
    <dependency>
      <groupId>org.pgregent</groupId>
      <artifactId>pgregent-dcs-zookeeper</artifactId>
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
                <requireSameVersions>
                  <dependencies>
                    <dependency>io.grpc</dependency>
                  </dependencies>
                </requireSameVersions>
                <requireSameVersions>
                  <dependencies>
                    <!-- This is all of Netty except netty-tcnative, which has version numbers of its own. -->
                    <dependency>io.netty:netty-buffer</dependency>
                    <dependency>io.netty:netty-codec*</dependency>
                    <dependency>io.netty:netty-common</dependency>
                    <dependency>io.netty:netty-handler*</dependency>
                    <dependency>io.netty:netty-resolver*</dependency>
                    <dependency>io.netty:netty-transport*</dependency>
                  </dependencies>
                </requireSameVersions>
                <requireSameVersions>
                  <dependencies>
                    <dependency>io.vertx</dependency>
                  </dependencies>
                </requireSameVersions>
              </rules>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
