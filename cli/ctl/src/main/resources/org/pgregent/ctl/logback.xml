<!-- The log of regentctl, if an environment variable sets a level. Libraries stay silent, because they log credentials. -->
<configuration>
  <appender name="stderr" class="ch.qos.logback.core.ConsoleAppender">
    <target>System.err</target>
    <encoder>
      <pattern>%d{ISO8601} - %level - %msg%n</pattern>
    </encoder>
  </appender>
  <logger name="org.pgregent" level="${REGENT_LOG_LEVEL}"/>
  <root level="OFF">
    <appender-ref ref="stderr"/>
  </root>
</configuration>
