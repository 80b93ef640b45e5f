/**
 * Container logs of FEs and BEs that start as they should, line by line as each release writes them: texts and places
 * from StarRocks' NodeMgr, BDBEnvironment, StateChangeExecutor, GlobalStateMgr and starrocks_be.cpp, and from logs that
 * people have published. The machine is 10.0.0.2.
 */
export const RELEASES = ['3.3', '3.5', '4.1'] as const;
export type Release = (typeof RELEASES)[number];

const SELF = '10.0.0.2_9010_1764576003101';

/** What an FE prints before its first line: its log4j configuration, here with one of its ten files. */
const LOG4J = `<?xml version="1.0" encoding="utf-8"?>

<Configuration status="info" packages="com.starrocks.common">
  <Appenders>
    <Console name="ConsoleErr" target="SYSTEM_ERR" follow="true">
      <PatternLayout charset="UTF-8">
        <Pattern>%d{yyyy-MM-dd HH:mm:ss.SSSXXX} %p (%t|%tid) [%C{1}.%M():%L] %m%n</Pattern>
      </PatternLayout>
    </Console>
    <RollingFile name="SysWF" fileName="/opt/starrocks/fe/log/fe.warn.log" filePattern="fe.warn.log.%d{yyyyMMdd}-%i">
      <Policies>
        <TimeBasedTriggeringPolicy/>
      </Policies>
    </RollingFile>
  </Appenders>
  <Loggers>
    <Root level="INFO">
      <AppenderRef ref="ConsoleErr"/>
    </Root>
    <Logger name="audit" level="ERROR" additivity="false">
      <AppenderRef ref="Auditfile"/>
    </Logger>
  </Loggers>
</Configuration>`;

const entrypoint = (kind: 'fe' | 'be', text: string): string =>
  `2026-12-01T08:00:00Z ${kind}-entrypoint: ${text}`;

const fe = (place: string, text: string, level = 'INFO', thread = 'main|1'): string =>
  `2026-12-01 08:00:03.101Z ${level} (${thread}) [${place}] ${text}`;

const be = (place: string, text: string, level = 'I'): string =>
  `${level}20261201 08:00:03.881520 140355133990528 ${place}] ${text}`;

const begins = (release: Release): string[] => [
  LOG4J,
  fe(
    release === '4.1' ? 'StarRocksFEServer.start():124' : 'StarRocksFE.start():133',
    `StarRocks FE starting, version: ${release}.8-6d81f75`,
  ),
  fe('FrontendOptions.initAddrUseIp():249', 'Use IP init local addr, IP: /10.0.0.2'),
  fe('AuthorizationMgr.initBuiltinRoleUnlocked():282', 'create built-in role root[-1]'),
];

const roleIs = (role: string): string[] => [
  fe('NodeMgr.getClusterIdAndRoleOnStartup():509', 'Current run_mode is shared_nothing'),
  fe(
    'NodeMgr.getClusterIdAndRoleOnStartup():514',
    `Got role: ${role}, node name: ${SELF} and run_mode: shared_nothing`,
  ),
  fe(
    'BDBEnvironment.ensureHelperInLocal():340',
    'skip check local environment because helper node and local node are identical.',
  ),
  fe('BDBEnvironment.setupEnvironment():270', 'start to setup bdb environment for 1 times'),
];

const loadsImage = (): string[] => [
  fe(
    'GlobalStateMgr.loadImage():1580',
    'Success load StarRocks meta block 20 from image',
    'INFO',
    `UNKNOWN ${SELF}(-1)|1`,
  ),
  fe('CatalogMgr.loadResourceMappingCatalog():336', 'start to replay resource mapping catalog'),
  fe('ColocateTableIndex.cleanupInvalidDbOrTable():1026', 'remove 0 invalid tableid: []', 'WARN'),
  fe(
    'AuthenticationProviderFactory.installPlugin():32',
    'Plugin MYSQL_NATIVE_PASSWORD has already been installed!',
    'WARN',
  ),
];

const becomes = (type: 'LEADER' | 'FOLLOWER'): string[] => [
  fe(
    'StateChangeExecutor.notifyNewFETypeTransfer():62',
    'notify new FE type transfer: UNKNOWN',
    'WARN',
  ),
  fe(
    'GlobalStateMgr.waitForReady():1227',
    'wait globalStateMgr to be ready. FE type: INIT. is ready: false',
  ),
  fe(
    'StateChangeExecutor.notifyNewFETypeTransfer():62',
    `notify new FE type transfer: ${type}`,
    'WARN',
  ),
  fe('StateChangeExecutor.runOneCycle():83', `begin to transfer FE type from UNKNOWN to ${type}`),
  fe('BDBEnvironment.setupEnvironment():313', 'end setup bdb environment after 1 times'),
  fe('GlobalStateMgr.waitForReady():1220', `globalStateMgr is ready. FE type: ${type}`),
  fe('FrontendThriftServer.start():69', 'thrift server started with port 9020.'),
];

/** A new FE has no master to ask yet, and ignores that once. */
const noMasterYet = fe(
  'BDBEnvironment.setupEnvironment():301',
  'failed to setup environment because of UnknownMasterException for the first time, ignore it.',
  'WARN',
  `MASTER ${SELF}(1)|1`,
);

/** One helper is down, and the leader has not yet replayed the new row: both pass. */
const asksHelpers = [
  fe(
    'NodeMgr.getFeNodeTypeAndNameFromHelpers():570',
    'failed to get fe node type from helper node: 10.0.0.3:9010.',
    'WARN',
  ),
  'java.net.ConnectException: Connection refused',
  '\tat sun.nio.ch.Net.pollConnect(Native Method) ~[?:?]',
  '\tat com.starrocks.server.NodeMgr.getFeNodeTypeAndNameFromHelpers(NodeMgr.java:541) ~[starrocks-fe.jar:?]',
  '\tat com.starrocks.server.NodeMgr.getClusterIdAndRoleOnStartup(NodeMgr.java:380) ~[starrocks-fe.jar:?]',
  fe(
    'NodeMgr.getFeNodeTypeAndNameFromHelpers():559',
    'frontend 10.0.0.2:9010 is not added to cluster yet. role UNKNOWN',
    'WARN',
  ),
  fe(
    'NodeMgr.getClusterIdAndRoleOnStartup():382',
    'current node is not added to the group. please add it first. sleep 5 seconds and retry, current helper nodes: [10.0.0.1:9010, 10.0.0.3:9010]',
    'WARN',
  ),
  fe(
    'NodeMgr.getFeNodeTypeAndNameFromHelpers():575',
    `get fe node type FOLLOWER, name ${SELF} from 10.0.0.1:8030`,
  ),
];

/** It copies the log of the leader, which it has never seen. */
const copiesLog = [
  fe(
    'BDBEnvironment.setupEnvironment():318',
    'catch a RestartRequiredException when setup environment after retried 1 times, refresh and setup again',
    'WARN',
  ),
  `com.sleepycat.je.rep.InsufficientLogException: (JE 18.3.16) ${SELF}(-1):/opt/starrocks/fe/meta/bdb INSUFFICIENT_LOG: Log files at this node are obsolete. Environment is invalid and must be closed.`,
  '\tat com.sleepycat.je.rep.impl.node.RepNode.findRestoreSuppliers(RepNode.java:1629) ~[starrocks-bdb-je-18.3.16.jar:?]',
  '\tat com.starrocks.journal.bdbje.BDBEnvironment.setupEnvironment(BDBEnvironment.java:271) ~[starrocks-fe.jar:?]',
];

const starts: Readonly<Record<string, (release: Release) => string[]>> = {
  'an FE that founds': release => [
    entrypoint(
      'fe',
      'founding the cluster analytics: the metadata is empty, and this machine has never met another FE',
    ),
    ...begins(release),
    fe('NodeMgr.getHelperNodes():645', 'get helper nodes: [10.0.0.2:9010]'),
    fe(
      'NodeMgr.getClusterIdAndRoleOnStartup():322',
      `very first time to start this node. role: FOLLOWER, node name: ${SELF}`,
    ),
    ...roleIs('FOLLOWER'),
    noMasterYet,
    fe(
      'GlobalStateMgr.loadImage():1490',
      'image does not exist: /opt/starrocks/fe/meta/image/image.0',
    ),
    ...becomes('LEADER'),
  ],
  'an FE that joins': release => [
    entrypoint('fe', 'waiting for an FE of the cluster, 0 s of 300 s: 10.0.0.1:8030 is not ready'),
    entrypoint('fe', 'joining with the helpers 10.0.0.1:9010,10.0.0.3:9010'),
    ...begins(release),
    fe('NodeMgr.getHelperNodes():645', 'get helper nodes: [10.0.0.1:9010, 10.0.0.3:9010]'),
    ...asksHelpers,
    ...roleIs('FOLLOWER'),
    noMasterYet,
    ...copiesLog,
    ...loadsImage(),
    ...becomes('FOLLOWER'),
  ],
  'an FE that starts again as follower': release => [
    entrypoint('fe', 'starting with the metadata of cluster 1206449193'),
    ...begins(release),
    fe('NodeMgr.getHelperNodes():645', 'get helper nodes: [10.0.0.2:9010]'),
    ...roleIs('FOLLOWER'),
    ...loadsImage(),
    ...becomes('FOLLOWER'),
  ],
  'an FE that starts again as leader': release => [
    entrypoint('fe', 'starting with the metadata of cluster 1206449193'),
    ...begins(release),
    fe('NodeMgr.getHelperNodes():645', 'get helper nodes: [10.0.0.2:9010]'),
    ...roleIs('FOLLOWER'),
    noMasterYet,
    ...loadsImage(),
    ...becomes('LEADER'),
  ],
  'a BE that starts for the first time': release => [
    entrypoint(
      'be',
      "waiting for the FE cluster, 0 s of 300 s: 10.0.0.1:9030 answers: ERROR 2003 (HY000): Can't connect to MySQL server on '10.0.0.1:9030' (111)",
    ),
    entrypoint('be', 'starting with empty storage'),
    ...beBegins(release),
  ],
  'a BE that starts again': release => [
    entrypoint('be', 'starting with the storage of cluster 1206449193'),
    ...beBegins(release),
    be(
      'data_dir.cpp:310',
      'load tablet from meta finished, loaded tablet: 812, error tablet: 0, path: /opt/starrocks/be/storage',
    ),
  ],
};

function beBegins(release: Release): string[] {
  const steps = [
    'daemon threads start successfully',
    'jdbc driver manager init successfully',
    'backend network options init successfully',
    'global env init successfully',
    ...(release === '3.3' ? [] : ['cache env init successfully']),
    'storage engine init successfully',
    'exec env init successfully',
    'storage engine start bg threads successfully',
    'start thrift server successfully',
    'start brpc server successfully',
    'start http server successfully',
  ];
  return [
    be('daemon.cpp:366', ` version ${release}.8-6d81f75`),
    'BuildType: RELEASE',
    be('mem_info.cpp:104', 'Physical Memory: 62.71 GB'),
    be('daemon.cpp:372', 'Cpu Info:'),
    '  Hardware Supports:',
    '    avx',
    '    avx2',
    be('daemon.cpp:373', 'Disk Info: '),
    '  Num disks 5: vda, vda1, vda2, vda3, vda4',
    ...steps.map((text, at) => be('starrocks_be.cpp:120', `BE start step ${at + 1}: ${text}`)),
    be('starrocks_be.cpp:212', 'BRPC server bind to host: 10.0.0.2, port: 8060'),
  ];
}

export const HEALTHY_STARTS: readonly string[] = Object.keys(starts);

/** Up to the line with which the node says that it is up. */
export const healthyStart = (which: string, release: Release): string =>
  (starts[which]?.(release) ?? []).join('\n');

/** What users do and networks suffer leaves such lines in the logs of FEs and BEs that are well. */
export const HEALTHY_LIFE = [
  fe(
    'RestBaseAction.handleRequest():82',
    'failed to process url: /api/db/_load_info?label=a',
    'WARN',
  ),
  'com.starrocks.authorization.AccessDeniedException: null',
  '\tat com.starrocks.authorization.ranger.RangerAccessController.hasPermission(RangerAccessController.java:60)',
  fe(
    'ConnectProcessor.handleQuery():402',
    'org.apache.hadoop.security.AccessControlException: Permission denied: user=alice, access=WRITE, inode="/lake/storage"',
    'WARN',
  ),
  fe(
    'HeartbeatMgr.runAfterCatalogReady():220',
    'get bad heartbeat response: java.net.ConnectException',
    'WARN',
  ),
  be(
    'heartbeat_server.cpp:80',
    'get heartbeat from FE. host:10.0.0.1, port:9020, cluster id:1206449193, counter:13',
  ),
].join('\n');
