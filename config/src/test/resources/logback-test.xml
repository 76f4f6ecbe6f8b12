<!-- Tests that try the program's own log set it up by themselves. -->
<configuration>
  <statusListener class="ch.qos.logback.core.status.NopStatusListener"/>
  <appender name="out" class="ch.qos.logback.core.ConsoleAppender">
    <encoder>
      <pattern>%d{HH:mm:ss.SSS} %-5level %logger{0}: %msg%n</pattern>
    </encoder>
  </appender>
  <logger name="org.eclipse.jetty" level="WARN"/>
  <logger name="org.apache" level="OFF"/>
  <logger name="io" level="OFF"/>
  <root level="INFO">
    <appender-ref ref="out"/>
  </root>
</configuration>
