<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>

  <parent>
    <groupId>org.springframework.boot</groupId>
    <artifactId>spring-boot-starter-parent</artifactId>
    <version>3.5.16</version>
    <relativePath />
  </parent>

  <groupId>org.pgregent</groupId>
  <artifactId>pgregent-example-spring-boot</artifactId>
  <version>0.1.0-SNAPSHOT</version>

  <name>pgregent :: examples :: spring-boot</name>
  <description>A Spring Boot application that embeds an agent and writes through a switchover</description>

  <properties>
    <pgregent.version>0.1.0-SNAPSHOT</pgregent.version>
    <!-- Either tomcat or jetty. -->
    <web.server>tomcat</web.server>
  </properties>

  <dependencyManagement>
    <dependencies>
      <dependency>
        <groupId>org.pgregent</groupId>
        <artifactId>pgregent-bom</artifactId>
        <version>${pgregent.version}</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
    </dependencies>
  </dependencyManagement>

  <dependencies>
    <dependency>
      <groupId>org.pgregent</groupId>
      <artifactId>pgregent-agent</artifactId>
    </dependency>
    <dependency>
      <groupId>org.pgregent</groupId>
      <artifactId>pgregent-spring-boot-starter</artifactId>
    </dependency>
    <dependency>
      <groupId>org.pgregent</groupId>
      <artifactId>pgregent-dcs-zookeeper</artifactId>
      <scope>runtime</scope>
    </dependency>
    <dependency>
      <groupId>org.springframework.boot</groupId>
      <artifactId>spring-boot-starter-web</artifactId>
      <exclusions>
        <exclusion>
          <groupId>org.springframework.boot</groupId>
          <artifactId>spring-boot-starter-tomcat</artifactId>
        </exclusion>
      </exclusions>
    </dependency>
    <dependency>
      <groupId>org.springframework.boot</groupId>
      <artifactId>spring-boot-starter-${web.server}</artifactId>
    </dependency>
  </dependencies>

  <build>
    <finalName>notes-${web.server}</finalName>
    <plugins>
      <plugin>
        <groupId>org.springframework.boot</groupId>
        <artifactId>spring-boot-maven-plugin</artifactId>
      </plugin>
    </plugins>
  </build>
</project>
