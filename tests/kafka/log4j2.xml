<!-- SPDX-License-Identifier: Apache-2.0 -->
<!-- The errors of Kafka's clients and tools go into the log of their test. -->
<Configuration status="off">
  <Appenders>
    <Console name="output" target="SYSTEM_OUT">
      <PatternLayout pattern="%d{HH:mm:ss,SSS} %p %c{1} %m%n"/>
    </Console>
  </Appenders>
  <Loggers>
    <Root level="error"><AppenderRef ref="output"/></Root>
  </Loggers>
</Configuration>
