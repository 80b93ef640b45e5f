const files = [
  'log',
  'warn.log',
  'audit.log',
  'dump.log',
  'big_query.log',
  'profile.log',
  'features.log',
];

/** An FE prints its logging configuration at every start, before any line of its log: about a hundred lines of XML. */
export function log4jXml(home: string): string {
  const appenders = files.flatMap(name => [
    `    <RollingFile name="${name}" fileName="${home}/log/fe.${name}" filePattern="${home}/log/fe.${name}.%d{yyyyMMdd}-%i">`,
    '      <PatternLayout charset="UTF-8" pattern="%d{yyyy-MM-dd HH:mm:ss.SSSXXX} [%c{1}] %m%n"/>',
    '      <Policies>',
    '        <TimeBasedTriggeringPolicy/>',
    '        <SizeBasedTriggeringPolicy size="1024MB"/>',
    '      </Policies>',
    '      <DefaultRolloverStrategy max="10" fileIndex="min">',
    `        <Delete basePath="${home}/log/" maxDepth="1" followLinks="true">`,
    `          <IfFileName glob="fe.${name}.*" />`,
    '          <IfLastModified age="7d" />',
    '        </Delete>',
    '      </DefaultRolloverStrategy>',
    '    </RollingFile>',
  ]);
  const loggers = ['audit', 'dump', 'big_query', 'profile', 'org.apache.kafka'].map(
    name =>
      `    <Logger name="${name}" level="${name === 'audit' ? 'ERROR' : 'WARN'}" additivity="false"/>`,
  );
  return [
    '=====',
    '<?xml version="1.0" encoding="utf-8"?>',
    '<Configuration status="info" packages="com.starrocks.common">',
    '  <Appenders>',
    ...appenders,
    '  </Appenders>',
    '  <Loggers>',
    '    <Root level="INFO">',
    '      <AppenderRef ref="ConsoleErr"/>',
    '    </Root>',
    ...loggers,
    '  </Loggers>',
    '</Configuration>',
    '=====',
    '',
  ].join('\n');
}
