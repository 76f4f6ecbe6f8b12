<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>

  <parent>
    <groupId>org.pgregent</groupId>
    <artifactId>pgregent-parent</artifactId>
    <version>0.1.0-SNAPSHOT</version>
  </parent>

  <artifactId>pgregent-examples</artifactId>
  <packaging>pom</packaging>

  <name>pgregent :: examples</name>
  <description>An application that embeds pgregent, and a DCS plug-in. Both also build outside this tree.</description>

  <modules>
    <module>custom-dcs</module>
    <module>embedding</module>
  </modules>
</project>
