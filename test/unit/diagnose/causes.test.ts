import { describe, expect, it } from 'vitest';
import {
  knownValue,
  unknownWithCause,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import { KNOWN_CAUSES } from '#deploy/diagnose/causes.ts';
import { diagnoseCluster } from '#deploy/diagnose/diagnose.ts';
import { updateFeData } from '#deploy/planner/world/build-world.ts';
import type {
  ObservedMachine,
  UnobservedCause,
} from '#deploy/planner/world/machines/observed-machine.ts';
import { timedOutAnswer } from '#deploy/planner/world/nodes/member-rows.ts';
import type { FrontendRow } from '#deploy/planner/world/nodes/status-rows.ts';
import { FLAWLESS_REPLICAS } from '#deploy/planner/world/replicas/replica-map.ts';
import { cluster, deployed, emptyMachine, withMachine } from '../planner/plan/worlds.ts';
import {
  DAMAGED_HEADERS,
  DAMAGED_JOURNAL,
  FEW_FILES,
  FULL_DISK,
  TAKEN_PORT,
  WRONG_VALUE,
} from './failed-starts.ts';
import {
  answersWith,
  BE,
  desired,
  diagnosed,
  FE,
  first,
  healthy,
  type Sickness,
  worldWith,
} from './sick.ts';

const GB = 1e9;
const disk = (path: string, free: number) => (machine: ObservedMachine) => ({
  ...machine,
  disks: [{ path, free_bytes: free, total_bytes: 100 * GB, access: 'writable' as const }],
});
const cursed = (log: string) => ({ log });

/** Node, sickness, the cause that comes first, and what of the evidence it shows. Log lines as StarRocks writes them. */
const table: readonly (readonly [string, string, Sickness, string, RegExp])[] = [
  [
    'an image that is not there',
    FE,
    {
      row: null,
      container: null,
      machine: one => ({ ...one, image_ids_by_reference: { 'starrocks/fe-ubuntu:3.3.18': null } }),
    },
    'D_IMAGE',
    /fe-ubuntu:3\.3\.18 is not on the machine/,
  ],
  [
    'limits that the engine may not raise',
    BE,
    {
      container: { state: 'created' },
      end: {
        status: 'created',
        exit_code: 128,
        error: 'error setting rlimit type 7: operation not permitted',
      },
    },
    'D_ULIMIT',
    /rlimit type 7/,
  ],
  [
    'a BE that the kernel killed for memory',
    BE,
    { container: { state: 'exited' }, end: { status: 'exited', exit_code: 137, oom_killed: true } },
    'D_OOM',
    /137, OOMKilled/,
  ],
  [
    'a kill that only the kernel log tells of',
    BE,
    {
      container: { state: 'exited' },
      end: { status: 'exited', exit_code: 137 },
      facts: {
        last_oom_kill: 'Out of memory: Killed process 812 (starrocks_be) total-vm:66060288kB',
      },
    },
    'D_OOM',
    /Killed process 812 \(starrocks_be\)/,
  ],
  [
    'a container that Docker cannot start',
    BE,
    {
      container: { state: 'created' },
      end: { status: 'created', exit_code: 127, error: 'error mounting "/srv/a"' },
    },
    'D_NOT_STARTED',
    /error mounting/,
  ],
  [
    'a start that has failed without the disk of deploy_dir',
    BE,
    {
      container: { state: 'exited', has_failed_to_start: true },
      end: { status: 'exited', exit_code: 127, error: 'not a directory' },
      machine: one => ({ ...one, unmounted_folders: ['/opt/starrocks-ha'] }),
    },
    'D_NOT_MOUNTED',
    /has a disk for \/opt\/starrocks-ha that is not mounted/,
  ],
  [
    'a Docker in which Java cannot start',
    FE,
    {
      log: 'Error: JDK  is not supported, please use JDK version 17 or higher',
      machine: one => ({
        ...one,
        docker: knownValue({ engine_version: '20.10.3', compose_version: '2.40.0' }),
      }),
    },
    'D_JVM',
    /JDK +is not supported/,
  ],
  ['a processor without AVX2', BE, { facts: { avx2: 'no' } }, 'D_NO_AVX2', /has no AVX2/],
  [
    'an instruction that is not there',
    BE,
    cursed('*** SIGILL (@0x2f6b0f1) received by PID 25'),
    'D_NO_AVX2',
    /SIGILL/,
  ],
  [
    'an image for other processors',
    BE,
    cursed('exec /usr/bin/bash: exec format error'),
    'D_OTHER_PROCESSOR',
    /exec format error/,
  ],
  [
    'a port that somebody else has',
    BE,
    {
      machine: one => ({
        ...one,
        listeners: [{ port: 9050, owner_process: 'nginx (812)', service: null }],
      }),
    },
    'D_PORT_TAKEN',
    /9050 is held by nginx \(812\)/,
  ],
  [
    'edit_log_port in use',
    FE,
    cursed(
      '2024-09-16 21:21:59.942+08:00 ERROR (main|1) [NodeMgr.getCheckedSelfHostPort():642] edit_log_port 9010 is already in use. will exit.',
    ),
    'D_PORT_TAKEN',
    /9010 is already in use/,
  ],
  [
    'a heartbeat port in use',
    BE,
    cursed(
      'E0908 16:38:03.959837 10949 service_be.cpp:236] StarRocks BE HeartBeat Service did not start correctly. Error=Internal error',
    ),
    'D_PORT_TAKEN',
    /did not start correctly/,
  ],
  [
    'an HTTP port of a BE in use, as StarRocks 4 says it',
    BE,
    cursed(
      'E20261201 08:00:03.881520 14035 starrocks_be.cpp:256] BE http server did not start correctly, exiting: bind',
    ),
    'D_PORT_TAKEN',
    /http server/,
  ],
  [
    'a folder that it may not write',
    FE,
    cursed('mkdir: cannot create directory: Permission denied'),
    'D_PERMISSION',
    /Permission/,
  ],
  [
    'metadata that an FE may not write',
    FE,
    cursed(
      [
        'ERROR (main|1) [StarRocksFEServer.start():198] StarRocksFE start failed',
        'java.io.FileNotFoundException: /opt/starrocks/fe/meta/image/ROLE (Operation not permitted)',
        '\tat java.io.FileOutputStream.open0(Native Method) ~[?:?]',
        '\tat com.starrocks.server.NodeMgr.getClusterIdAndRoleOnStartup(NodeMgr.java:330) ~[starrocks-fe.jar:?]',
      ].join('\n'),
    ),
    'D_PERMISSION',
    /image\/ROLE \(Operation not permitted\)/,
  ],
  [
    'under 5 GiB for metadata, in its own words',
    FE,
    cursed(
      'ERROR (main|1) [MetaHelper.checkMetaDir():174] Free capacity left for meta dir: /opt/starrocks/fe/meta is less than 5GB',
    ),
    'D_META_DISK',
    /less than 5GB/,
  ],
  [
    'under 5 GiB for metadata, as df sees it',
    FE,
    { machine: disk('/opt/starrocks-ha/data/fe/meta', 5.3 * GB) },
    'D_META_DISK',
    / has 4\.9 GiB free/,
  ],
  [
    "a full disk of Docker's own folder",
    BE,
    { facts: { docker_space: '2048 /var/lib/docker' } },
    'D_ENGINE_DISK',
    /^2 MiB free on the disk of Docker/,
  ],
  [
    'a full disk of a BE, in its own words',
    BE,
    cursed('W0308 olap_engine.cpp:9] No space left on device'),
    'D_STORAGE_DISK',
    /No space/,
  ],
  [
    'a full disk of a BE, as df sees it',
    BE,
    { machine: disk('/opt/starrocks-ha/data/be-0/storage', 1e6) },
    'D_STORAGE_DISK',
    / has 976\.5 KiB free/,
  ],
  [
    'a variable that fe.conf names and nobody sets',
    FE,
    cursed('InvalidConfException: no such env variable: NOPE\nStarRocksFE start failed'),
    'D_CONF',
    /NOPE/,
  ],
  [
    'a variable that be.conf names and nobody sets',
    BE,
    cursed('Non-existent environment variable: HOST_IP'),
    'D_CONF',
    /HOST_IP/,
  ],
  [
    'a limit of threads',
    BE,
    cursed('Could not create thread: Resource temporarily unavailable'),
    'D_THREADS',
    /thread/,
  ],
  [
    'a mem_limit that does not parse',
    BE,
    cursed("Failed to parse mem limit from '50GB'."),
    'D_CONF',
    /50GB/,
  ],
  [
    'JVM options of another release',
    FE,
    cursed("Unrecognized VM option 'UseConcMarkSweepGC'"),
    'D_JVM',
    /UseConcMarkSweepGC/,
  ],
  [
    'an FE that was dropped',
    FE,
    cursed('(JE 18.3.16) Node: 10.0.0.2_9010_1 is no longer a member of the group'),
    'D_DROPPED',
    /no longer a member/,
  ],
  [
    'an FE that was dropped and starts again',
    FE,
    cursed('current fe name: 10.0.0.2_9010_1, role: OBSERVER, NAME is removed. will exit'),
    'D_DROPPED',
    /is removed/,
  ],
  [
    'metadata without its journal',
    FE,
    cursed(
      'image exists, but bdb dir is empty, set start_with_incomplete_meta to true if you want to forcefully recover',
    ),
    'D_META_PARTIAL',
    /bdb dir is empty/,
  ],
  [
    'metadata that the FE cannot read',
    FE,
    cursed(
      'ERROR (main|1) [GlobalStateMgr.loadImage():1591] load meta block 12 failed\nERROR (main|1) [NodeMgr.getClusterIdAndRoleOnStartup():9] StarRocksFE start failed',
    ),
    'D_META_UNREADABLE',
    /load meta block 12 failed/,
  ],
  [
    'a damaged journal',
    FE,
    cursed(DAMAGED_JOURNAL),
    'D_JOURNAL_DAMAGED',
    /Log is invalid, fileName: 00000000\.jdb/,
  ],
  [
    'a journal with a wrong checksum',
    FE,
    cursed(
      ' LOG_CHECKSUM: Checksum invalid on read, log is likely invalid. Environment is invalid and must be closed.',
    ),
    'D_JOURNAL_DAMAGED',
    /Checksum invalid on read/,
  ],
  [
    'a gap between image and journal',
    FE,
    cursed(
      'com.starrocks.journal.JournalException: Can not find the key[185] in [197]: key too small',
    ),
    'D_JOURNAL_DAMAGED',
    /key\[185\] in \[197\]/,
  ],
  [
    'damaged headers of tablets',
    BE,
    cursed(DAMAGED_HEADERS),
    'D_TABLETS_DAMAGED',
    /file is too short .*000012\.sst/,
  ],
  [
    'a journal that a newer release has written',
    FE,
    cursed(
      'com.starrocks.journal.JournalException: fail to read journal entity key=6\nCaused by: java.io.IOException: UNKNOWN Operation Type 10032',
    ),
    'D_NEWER_META',
    /Type 10032/,
  ],
  [
    'a join that was cut off',
    FE,
    cursed(
      '2026-01-01T00:00:00Z fe-entrypoint: NOT STARTED: a join was cut off, and /opt/starrocks/fe/meta cannot be trusted. Deploy again',
    ),
    'D_META_PARTIAL',
    /a join was cut off/,
  ],
  [
    'a disk of metadata that is not mounted',
    FE,
    cursed(
      '2026-01-01T00:00:00Z fe-entrypoint: NOT STARTED: /opt/starrocks/fe/meta is empty, and this machine was part of cluster 77. Is its disk mounted? It founds no second cluster',
    ),
    'D_DATA_LOST',
    /part of cluster 77/,
  ],
  [
    'a disk of storage that is not mounted',
    BE,
    cursed(
      '2026-01-01T00:00:00Z be-entrypoint: NOT STARTED: every storage folder is empty, and this BE was part of cluster 77. Is its disk mounted?',
    ),
    'D_DATA_LOST',
    /every storage folder is empty/,
  ],
  [
    'an older copy below a mount point',
    BE,
    cursed(
      '2026-01-01T00:00:00Z be-entrypoint: NOT STARTED: /opt/starrocks/be/storage holds an older copy of the data than this BE last ran with. Is its disk mounted?',
    ),
    'D_OLDER_COPY',
    /an older copy/,
  ],
  [
    'a folder of another BE',
    BE,
    cursed(
      '2026-01-01T00:00:00Z be-entrypoint: NOT STARTED: /opt/starrocks/be/storage holds the data of another BE. Have disks changed places?',
    ),
    'D_MISPLACED',
    /another BE/,
  ],
  [
    'a role that changed',
    FE,
    cursed(
      'current node role is OBSERVER not match with frontend recorded role FOLLOWER. will exit',
    ),
    'D_ROLE_CONFLICT',
    /OBSERVER/,
  ],
  [
    'an FE that founded a second cluster',
    FE,
    { row: { err_msg: 'invalid parameter' } },
    'D_SECOND_CLUSTER',
    /invalid parameter/,
  ],
  [
    'a BE that a second cluster took',
    BE,
    { row: { err_msg: 'Out-dated epoch' } },
    'D_OLD_EPOCH',
    /epoch/,
  ],
  [
    'storage of another cluster',
    BE,
    { row: { err_msg: 'Unmatched cluster id' } },
    'D_CLUSTER_ID',
    /Unmatched cluster id/,
  ],
  [
    'storage of another cluster, before ErrMsg says so',
    BE,
    {
      row: { err_msg: '' },
      machine: one => ({
        ...one,
        be: { 'starrocks-be': { storage: 'whole', cluster_id: '42', joined_cluster_id: null } },
      }),
    },
    'D_CLUSTER_ID',
    /cluster id 42 on the disk/,
  ],
  [
    'metadata of another cluster',
    FE,
    { machine: one => ({ ...one, fe: { ...one.fe, cluster_id: '42' } }) },
    'D_CLUSTER_ID',
    /cluster id 42 on the disk/,
  ],
  ['a token of another cluster', BE, { row: { err_msg: 'Unmatched token' } }, 'D_TOKEN', /token/],
  [
    'a token that the helper refuses',
    FE,
    cursed('token is not equal with helper node 10.0.0.1:9010. will exit.'),
    'D_TOKEN',
    /helper node/,
  ],
  [
    'an address that the FE did not choose',
    BE,
    { row: { err_msg: 'FE saved address not match backend address' } },
    'D_ADDRESS',
    /saved address/,
  ],
  [
    'a leader that calls itself localhost',
    BE,
    {
      row: { err_msg: 'FE heartbeat with localhost ip but BE is not deployed on the same machine' },
    },
    'D_ADDRESS',
    /localhost/,
  ],
  [
    'an FE that took another address',
    FE,
    cursed(
      'INFO (main|1) [FrontendOptions.initAddrUseIp():182] Use IP init local addr, IP: /172.17.0.1',
    ),
    'D_ADDRESS',
    /172\.17\.0\.1/,
  ],
  [
    'an address range that holds no address of the machine',
    FE,
    cursed(
      'WARN (main|1) ip address range configured for priority_networks does not include the current IP address',
    ),
    'D_ADDRESS',
    /priority_networks/,
  ],
  [
    'a compute node in the place of a BE',
    BE,
    { row: { err_msg: 'expect to be BE but actually CN,Unmatched node type!' } },
    'D_NODE_TYPE',
    /CN/,
  ],
  ['FEs with different ports', FE, { row: { edit_log_port: 9011 } }, 'D_FE_PORTS_DIFFER', /9011/],
  [
    'a clock that BDB refuses',
    FE,
    cursed(
      'Clock delta: 11020 ms. between Feeder: 10.0.0.1_9010_1 and this Replica exceeds max permissible delta: 5000 ms. HANDSHAKE_ERROR',
    ),
    'D_CLOCK',
    /11020 ms/,
  ],
  [
    'a clock that is away from the others',
    FE,
    { machine: one => ({ ...one, clock_skew_ms: -9000 }) },
    'D_CLOCK',
    /-9\.0 s away from that of 10\.0\.0\.1/,
  ],
  [
    'an FE that led and lost the majority',
    FE,
    cursed('ERROR (stateChangeExecutor|92) transfer FE type from LEADER to UNKNOWN. exit'),
    'D_LOST_LEADERSHIP',
    /LEADER to UNKNOWN/,
  ],
  [
    'no answer in time',
    FE,
    { row: { alive: true }, answer: timedOutAnswer(20_000) },
    'D_SLOW',
    /^no answer within 20 s$/,
  ],
  [
    'a name server that does not answer',
    FE,
    { facts: { reverse_lookup: 'hangs' } },
    'D_REVERSE_LOOKUP',
    /10\.0\.0\.2/,
  ],
  [
    'a port that a firewall drops',
    FE,
    { reach: { '10.0.0.2>10.0.0.1:9010': 'timeout', '10.0.0.2>10.0.0.1:9030': 'open' } },
    'D_BLOCKED',
    /^10\.0\.0\.2 cannot reach 10\.0\.0\.1:9010 \(edit_log_port\)$/,
  ],
  [
    'a way back that a firewall drops',
    FE,
    { reach: { '10.0.0.1>10.0.0.2:9010': 'unreachable' } },
    'D_BLOCKED',
    /^10\.0\.0\.1 cannot reach 10\.0\.0\.2:9010/,
  ],
  [
    'a heartbeat that does not come through',
    BE,
    { reach: { '10.0.0.1>10.0.0.2:9050': 'timeout' } },
    'D_BLOCKED',
    /^10\.0\.0\.1 cannot reach 10\.0\.0\.2:9050 \(heartbeat_service_port\)$/,
  ],
  [
    'a BE that cannot reach the query port',
    BE,
    { row: null, reach: { '10.0.0.2>10.0.0.1:9030': 'timeout' } },
    'D_BLOCKED',
    /9030 \(query_port\)/,
  ],
  [
    'an FE that nobody added',
    FE,
    {
      row: null,
      log: 'WARN current node is not added to the group. please add it first. sleep 5 seconds and retry',
    },
    'D_WAITS_TO_BE_ADDED',
    /please add it first/,
  ],
  [
    'a BE that nobody added',
    BE,
    { row: null },
    'D_WAITS_TO_BE_ADDED',
    /has no row in SHOW FRONTENDS or SHOW BACKENDS/,
  ],
  [
    'a helper that is not one',
    FE,
    cursed('failed to get fe node type from helper node: 10.0.0.9:9010. response code: 400'),
    'D_WRONG_HELPER',
    /10\.0\.0\.9/,
  ],
  [
    'a helper that is the FE itself',
    FE,
    cursed(
      'Do not specify the helper node to FE itself. Please specify it to the existing running Leader or Follower FE',
    ),
    'D_WRONG_HELPER',
    /itself/,
  ],
  [
    'helpers for an FE that has metadata',
    FE,
    cursed(
      'java.lang.IllegalStateException: null\n\tat com.google.common.base.Preconditions.checkState(Preconditions.java:496)\n\tat com.starrocks.server.NodeMgr.getClusterIdAndRoleOnStartup(NodeMgr.java:373)',
    ),
    'D_WRONG_HELPER',
    /^java\.lang\.IllegalStateException: null$/,
  ],
  [
    'a leader that is not up',
    FE,
    cursed(
      '2026-01-01T00:00:00Z fe-entrypoint: waiting for an FE of the cluster, 25 s of 300 s: 10.0.0.1:8030 is not ready',
    ),
    'D_LEADER_NOT_UP',
    /10\.0\.0\.1:8030 is not ready/,
  ],
  [
    'an FE_HOST that is no FE',
    BE,
    cursed(
      '2026-01-01T00:00:00Z be-entrypoint: waiting for the FE cluster, 5 s of 300 s: 10.0.0.9:9030 answers: ERROR 2003 (HY000)',
    ),
    'D_WRONG_FE_HOST',
    /10\.0\.0\.9:9030/,
  ],
  [
    'an FE_QUERY_PORT that is not that of the FEs',
    BE,
    cursed(
      '2026-01-01T00:00:00Z be-entrypoint: no FE registered this BE within 300 s: no FE was asked yet. Can this machine reach 10.0.0.1:9031?',
    ),
    'D_WRONG_FE_HOST',
    /9031/,
  ],
  [
    'FEs that are not ready',
    BE,
    cursed(
      '2026-01-01T00:00:00Z be-entrypoint: waiting for the FE cluster, 5 s of 300 s: 10.0.0.1:9030 answers: ERROR 2003 (HY000)',
    ),
    'D_FE_NOT_READY',
    /10\.0\.0\.1:9030/,
  ],
  [
    'a password that the BE does not know',
    BE,
    cursed(
      '2026-01-01T00:00:00Z be-entrypoint: root of 10.0.0.1 has a password that is not known here: the deploy, or you, must register 10.0.0.2:9050',
    ),
    'D_WAITS_TO_BE_ADDED',
    /not known here/,
  ],
  [
    'a crash loop of which nothing is known',
    FE,
    {
      container: { state: 'restarting' },
      end: { status: 'restarting', restarts: 9, exit_code: 1 },
    },
    'D_CRASHES',
    /9 restarts, exit code 1/,
  ],
  [
    'an FE whose peer refuses it, while nobody brings the rows',
    FE,
    { silence: 'no FE answers', reach: { '10.0.0.2>10.0.0.1:9010': 'refused' } },
    'D_LEADER_UNREACHABLE',
    /^10\.0\.0\.2 is refused by 10\.0\.0\.1:9010$/,
  ],
  [
    'a BE that runs and refuses the FEs',
    BE,
    { reach: { '10.0.0.1>10.0.0.2:9050': 'refused' } },
    'D_NOT_LISTENING',
    /^10\.0\.0\.2:9050 \(heartbeat_service_port\) refuses 10\.0\.0\.1$/,
  ],
  [
    'a BE of which the leader says so',
    BE,
    { row: { err_msg: 'java.net.ConnectException: Connection refused' } },
    'D_NOT_LISTENING',
    /ErrMsg: java\.net\.ConnectException: Connection refused/,
  ],
  [
    'an FE that was once started with names instead of addresses',
    FE,
    cursed(
      'ERROR The FQDN of the parsed address [10.0.0.2] is not the same as the FQDN obtained from the host [db-2.example]',
    ),
    'D_WRONG_MODE',
    /FQDN of the parsed address/,
  ],
  [
    'too few open files',
    BE,
    cursed(FEW_FILES),
    'D_OPEN_FILES',
    /File descriptor number is less than 60000/,
  ],
  [
    'a value that be.conf does not take',
    BE,
    cursed(WRONG_VALUE),
    'D_CONF',
    /^Invalid value of config 'be_service_threads'/,
  ],
  ['a taken brpc_port', BE, cursed(TAKEN_PORT), 'D_PORT_TAKEN', /Fail to listen 0\.0\.0\.0:8060$/],
  [
    'a storage folder that takes no file',
    BE,
    cursed(FULL_DISK),
    'D_STORAGE_UNWRITABLE',
    /path=\/opt\/starrocks\/be\/storage$/,
  ],
  [
    'a disk too full for a clone',
    BE,
    cursed(
      'W20261226 07:48:48.996187 140123439064768 http_client.cpp:235] fail to write data to file, error=Capaticy limit exceeded',
    ),
    'D_STORAGE_DISK',
    /Capaticy/,
  ],
  [
    'a disk too full for a clone, in the spelling of newer patches',
    BE,
    cursed(
      'W20261226 07:48:48.996187 140123439064768 http_client.cpp:235] fail to write data to file, error=Capacity limit exceeded',
    ),
    'D_STORAGE_DISK',
    /Capacity/,
  ],
  [
    'a BE that the kernel killed, and that Docker has started again',
    BE,
    { end: { status: 'running', exit_code: 0, oom_killed: true, restarts: 3 } },
    'D_OOM',
    /^Docker says OOMKilled$/,
  ],
  [
    'a BE that stops',
    BE,
    { row: { err_msg: 'BE is shutting down' } },
    'D_STOPPING',
    /BE is shutting down/,
  ],
  [
    'a BE that has stopped',
    BE,
    { row: { err_msg: 'BE is shutting down' }, container: { state: 'exited' } },
    'D_STOPPED',
    /exited/,
  ],
  [
    'a BE that answers, but not where the leader looks for it',
    BE,
    {
      row: { err_msg: 'java.net.NoRouteToHostException: No route to host' },
      answer: knownValue(true),
    },
    'D_NO_ROUTE',
    /No route to host/,
  ],
  [
    'metadata from another address',
    FE,
    cursed(
      'Conflicting hostnames for replica id: 10.213.67.11_9010_1798271513049(1) Feeder thinks it is: 10.213.67.11 Replica is configured to use: 10.213.67.14 HANDSHAKE_ERROR: Error during the handshake between two nodes.',
    ),
    'D_OLD_ADDRESS',
    /Feeder thinks it is: 10\.213\.67\.11/,
  ],
  [
    'an FE that answers with an error',
    FE,
    {
      answer: {
        known: true,
        value: false,
        error: { kind: 'other', text: 'Could not determine master from helpers' },
      },
    },
    'D_ERROR_ANSWER',
    /Could not determine master/,
  ],
  [
    'a container that somebody stopped',
    BE,
    { container: { state: 'exited' } },
    'D_STOPPED',
    /exited/,
  ],
  [
    'a machine that was never deployed to',
    BE,
    { row: null, container: null },
    'D_NOT_DEPLOYED',
    /no container/,
  ],
  [
    'a start that is not over',
    FE,
    { row: {}, container: { health: 'starting' } },
    'D_STARTING',
    /starting/,
  ],
];

describe('diagnose', () => {
  it.each(table)('names the right cause first for %s', (_, key, sickness, code, seen) => {
    expect(first(key, sickness)).toEqual({ code, seen: expect.stringMatching(seen) });
  });

  it('has a test case for every entry in its table of known causes', () => {
    const tested = new Set(table.map(([, , , code]) => code));
    // Below: it needs more than one node that is ill.
    expect(KNOWN_CAUSES.map(cause => cause.code).filter(code => !tested.has(code))).toEqual([
      'D_QUORUM_LOST',
    ]);
  });

  it('words each cause and its advice as full sentences', () => {
    for (const { cause, todo } of table.flatMap(([, key, sickness]) => diagnosed(key, sickness))) {
      expect(cause).toMatch(/^([A-Z]|root ).*\.$/s);
      expect(todo).toMatch(/^[A-Z].*\.$/s);
    }
  });

  it('reports nothing for a healthy cluster', () => {
    expect(diagnoseCluster(desired, healthy, new Map())).toEqual([]);
  });

  it('reports a blocked port between machines once, even when StarRocks shows all nodes alive', () => {
    const reach = { '10.0.0.2>10.0.0.3:8060': 'timeout' } as const;
    const seen = '10.0.0.2 cannot reach 10.0.0.3:8060 (brpc_port)';
    expect(diagnoseCluster(desired, healthy, answersWith(BE, { reach }))).toEqual([
      expect.objectContaining({ node: '10.0.0.2', code: 'D_BLOCKED', seen }),
    ]);
    const toLeader = { '10.0.0.2>10.0.0.1:9030': 'timeout' } as const;
    const found = diagnoseCluster(desired, worldWith(BE, {}), answersWith(BE, { reach: toLeader }));
    expect(found.filter(one => one.code === 'D_BLOCKED').map(one => one.node)).toEqual([BE]);
  });

  it('reports an unrecognised failure as unknown, with the errors that it saw', () => {
    const found = first(FE, {
      row: { err_msg: 'strange' },
      log: 'INFO fine\nERROR something odd\nINFO fine',
    });
    expect(found.code).toBe('D_UNKNOWN');
    expect(found.seen).toContain('Alive=false, ErrMsg: strange');
    expect(found.seen).toContain('ERROR something odd');
  });

  it('reports at most three causes for a node', () => {
    const everything = table
      .flatMap(([, key, { log }]) => (key === FE && log !== undefined ? [log] : []))
      .join('\n');
    expect(diagnosed(FE, { log: everything })).toHaveLength(3);
  });
});

describe('diagnose does not blame a failure on', () => {
  it('out-of-memory kills of other programs', () => {
    const end = { status: 'exited', exit_code: 137 };
    const facts = { last_oom_kill: 'Out of memory: Killed process 4 (chrome)' };
    expect(first(BE, { container: { state: 'exited' }, end, facts }).code).toBe('D_STOPPED');
  });

  it('old log files when the container has a console log', () => {
    const answers = answersWith(FE, {
      log: '2026-12-01 08:00:03.101Z INFO (main|1) [A.b():1] fine',
    });
    const there = answers.get('10.0.0.2');
    if (there === undefined) throw new Error('it was asked');
    const old = { name: 'starrocks-fe/fe.log', text: 'ERROR mkdir: Permission denied' };
    answers.set('10.0.0.2', { ...there, logs: [...there.logs, old] });
    const found = diagnoseCluster(desired, worldWith(FE, {}), answers).map(one => one.code);
    expect(found).toEqual(['D_UNKNOWN']);
    answers.set('10.0.0.2', { ...there, logs: [old] });
    expect(diagnoseCluster(desired, worldWith(FE, {}), answers).map(one => one.code)).toEqual([
      'D_PERMISSION',
    ]);
  });

  it('followers that are not deployed yet, when the first FE of a new cluster fails', () => {
    const bare = (one: ObservedMachine): ObservedMachine => ({
      ...emptyMachine(),
      disks: one.disks,
    });
    const founding = ['10.0.0.1', '10.0.0.3'].reduce(
      (before, address) => withMachine(before, address, bare),
      worldWith(FE, { silence: 'no FE answers' }),
    );
    const reach = { '10.0.0.2>10.0.0.1:9010': 'refused' } as const;
    const alone = withMachine(founding, '10.0.0.2', machine =>
      updateFeData(machine, fe => ({ ...fe, state: { ...fe.state, peers: [] } })),
    );
    const found = diagnoseCluster(desired, alone, answersWith(FE, { reach })).filter(
      one => one.node === FE,
    );
    expect(found.map(one => one.code)).toEqual(['D_UNKNOWN']);
  });

  it("log lines from before the node's last successful start", () => {
    const log =
      'WARN current node is not added to the group. please add it first.\nINFO FE started successfully\nINFO odd';
    expect(first(FE, { log }).code).toBe('D_UNKNOWN');
  });

  it("correct clocks, when another machine's clock is wrong", () => {
    const world = worldWith(FE, {});
    const wrong = world.hosts['10.0.0.3'];
    if (wrong?.known !== true) throw new Error('it is known');
    const skewed = {
      ...world,
      hosts: { ...world.hosts, '10.0.0.3': knownValue({ ...wrong.value, clock_skew_ms: 60_000 }) },
    };
    const clocks = diagnoseCluster(desired, skewed, answersWith(FE, {})).filter(
      ({ code }) => code === 'D_CLOCK',
    );
    expect(clocks.map(({ node }) => node)).toEqual(['10.0.0.3']);
  });

  it("clocks that agree with each other but differ from the runner's", () => {
    const hosts = Object.entries(worldWith(FE, {}).hosts).map(([address, answer]) => [
      address,
      answer.known ? knownValue({ ...answer.value, clock_skew_ms: 60_000 }) : answer,
    ]);
    const world = { ...worldWith(FE, {}), hosts: Object.fromEntries(hosts) };
    expect(diagnoseCluster(desired, world, new Map()).map(one => one.code)).not.toContain(
      'D_CLOCK',
    );
  });

  it('a firewall when the connection is refused, not dropped', () => {
    expect(first(FE, { reach: { '10.0.0.2>10.0.0.1:9010': 'refused' } }).code).not.toBe(
      'D_BLOCKED',
    );
  });
});

describe('a crash loop', () => {
  const started = { started_at: '2026-12-01T08:00:00Z', restarts: 9 };
  const at = (time: string) => ({ now: String(Date.parse(time) / 1000) });
  const codes = (sickness: Sickness) => diagnosed(BE, sickness).map(one => one.code);

  it('is detected even while the container runs between two crashes', () => {
    const seen = first(BE, { container: started, facts: at('2026-12-01T08:00:20Z') });
    expect(seen).toEqual({ code: 'D_CRASHES', seen: '9 restarts' });
  });

  it('is not reported when the last restart was long ago', () => {
    expect(codes({ container: started, facts: at('2026-12-01T09:00:00Z') })).toEqual(['D_UNKNOWN']);
    expect(codes({ container: started })).toEqual(['D_UNKNOWN']);
  });

  const coming = {
    container: { health: 'starting' },
    row: { err_msg: 'Connection refused' },
  } as const;

  it('is reported as crashes, not as a node that is still starting', () => {
    expect(codes(coming)).toEqual(['D_NOT_LISTENING', 'D_STARTING']);
    const container = { ...coming.container, ...started };
    expect(codes({ ...coming, container, facts: at('2026-12-01T08:00:20Z') })).toEqual([
      'D_CRASHES',
    ]);
  });

  it('is reported by the fault in its log, without waiting for a restart count', () => {
    expect(codes({ ...coming, log: DAMAGED_HEADERS })).toEqual(['D_TABLETS_DAMAGED']);
  });

  it('is not reported as a container that somebody stopped', () => {
    expect(codes({ container: { state: 'restarting' } })).toEqual(['D_CRASHES']);
  });
});

describe('the AVX2 diagnosis', () => {
  it('does not blame an ARM processor for lacking AVX2', () => {
    const arm = { facts: { avx2: '-' }, log: '*** SIGILL received by PID 25' };
    expect(diagnosed(BE, arm).map(one => one.code)).toEqual(['D_UNKNOWN']);
    expect(first(BE, { facts: { avx2: 'no' } }).code).toBe('D_NO_AVX2');
  });
});

describe('a lost majority of FEs', () => {
  const silent = (state: 'exited' | 'running') => {
    const hosts = Object.entries(healthy.hosts).map(([address, answer]) => {
      if (!answer.known || address === '10.0.0.1') return [address, answer];
      const containers = answer.value.containers.map(one =>
        one.service === 'starrocks-fe' ? { ...one, state } : one,
      );
      return [address, knownValue({ ...answer.value, containers })];
    });
    return {
      hosts: Object.fromEntries(hosts),
      cluster: unknownWithReason('no FE brought the rows'),
      leaving_hosts: [],
      replicas: FLAWLESS_REPLICAS,
      table_replication: knownValue([]),
      upgrade_overrides_by_fe: {},
      node_answers: {
        ...healthy.node_answers,
        [FE]: knownValue(false),
        '10.0.0.1/starrocks-fe': knownValue(false),
      },
    };
  };

  it('is reported with the number of running followers', () => {
    expect(diagnoseCluster(desired, silent('exited'), new Map())).toMatchObject([
      {
        node: '10.0.0.1/starrocks-fe',
        code: 'D_QUORUM_LOST',
        seen: '1 of 3 followers run, and 2 are needed',
      },
      { node: FE, code: 'D_STOPPED' },
      { node: '10.0.0.3/starrocks-fe', code: 'D_STOPPED' },
    ]);
  });

  it("is detected from InsufficientReplicasException in an FE's log", () => {
    const log =
      'com.sleepycat.je.rep.InsufficientReplicasException: Commit policy: SIMPLE_MAJORITY required 1 replica';
    const found = diagnoseCluster(desired, silent('running'), answersWith(FE, { log })).find(
      one => one.node === FE,
    );
    expect(found).toMatchObject({ code: 'D_QUORUM_LOST', seen: log });
  });
});

describe('when the answering FE shows a cluster id that other FEs do not have, diagnose', () => {
  const rows = healthy.cluster.known ? healthy.cluster.value : null;
  if (rows === null) throw new Error('the healthy world has rows');
  const founder = {
    ...rows.frontends[0],
    host: '10.0.0.3',
    role: 'LEADER',
    cluster_id: '42',
  } as FrontendRow;
  const world = (...own: readonly string[]) => ({
    ...own.reduce(
      (before, address) =>
        withMachine(before, address, one => ({ ...one, fe: { ...one.fe, cluster_id: '42' } })),
      healthy,
    ),
    cluster: knownValue({
      ...rows,
      answering_fe: '10.0.0.3',
      leader: '10.0.0.3',
      frontends: [founder],
      backends: [],
    }),
  });

  it('reports a second cluster, not foreign data on all other nodes, if most FEs have another id', () => {
    const found = diagnoseCluster(desired, world('10.0.0.3'), new Map());
    expect(found.filter(one => one.code === 'D_CLUSTER_ID')).toEqual([]);
    const first = (node: string) => found.find(one => one.node === node);
    expect([FE, BE].map(node => [first(node)?.code, first(node)?.seen])).toEqual(
      Array(2).fill([
        'D_SECOND_CLUSTER',
        expect.stringMatching(/^10\.0\.0\.3 shows the cluster 42, and 2 of 3 FEs carry /),
      ]),
    );
  });

  it('blames the FE with the other id if most FEs share the id of the answering FE', () => {
    const found = diagnoseCluster(desired, world('10.0.0.1', '10.0.0.3'), new Map());
    expect(found.find(one => one.node === FE)?.code).toBe('D_CLUSTER_ID');
  });
});

describe('a machine', () => {
  const away = (cause: UnobservedCause, reason: string) => ({
    ...healthy,
    hosts: { ...healthy.hosts, '10.0.0.2': unknownWithCause(cause, reason) },
  });

  it.each([
    ['E_HOST_KEY_CHANGED', 'any words', 'D_HOST_KEY'],
    ['E_HOST_KEY_UNKNOWN', 'any words', 'D_HOST_KEY'],
    ['E_HOST_KEY_REVOKED', 'any words', 'D_HOST_KEY'],
    ['E_AUTH', 'any words', 'D_LOGIN'],
    ['E_SUDO', 'any words', 'D_SUDO'],
    ['E_PERMISSION', 'any words', 'D_PERMISSION'],
    ['no-forwarding', 'any words', 'D_NO_FORWARDING'],
    ['E_UNREACHABLE', 'connect ETIMEDOUT', 'D_UNREACHABLE'],
    ['E_UNREACHABLE', 'ECONNREFUSED', 'D_SSH_REFUSED'],
    ['bastion', 'ECONNREFUSED', 'D_BASTION'],
  ] as const)(
    'that cannot be inspected over SSH gets the matching diagnosis code: %s, %s',
    (cause, reason, code) => {
      expect(diagnoseCluster(desired, away(cause, reason), new Map())).toEqual([
        expect.objectContaining({ node: '10.0.0.2', code, seen: reason }),
      ]);
    },
  );

  it('without a usable Docker is reported once, and not as undeployed', () => {
    const world = worldWith(FE, {
      machine: one => ({
        ...one,
        containers: [],
        docker: unknownWithReason('its daemon is not running'),
      }),
    });
    expect(diagnoseCluster(desired, world, new Map())).toEqual([
      expect.objectContaining({
        node: '10.0.0.2',
        code: 'D_DOCKER',
        seen: expect.stringContaining('its daemon is not running'),
      }),
    ]);
  });

  it("of another cluster is reported with that cluster's name, and not as undeployed", () => {
    const marker = { cluster: 'billing', repository: 'a/b', commit: '', run: '', time: '' };
    const world = worldWith(FE, {
      machine: one => ({ ...one, containers: [], last_deploy: marker }),
    });
    expect(diagnoseCluster(desired, world, new Map())).toEqual([
      expect.objectContaining({
        node: '10.0.0.2',
        code: 'D_OTHER_CLUSTER',
        seen: '10.0.0.2 belongs to the cluster billing (a/b), not to analytics.',
      }),
    ]);
  });

  it('in maintenance gets no diagnosis', () => {
    const resting = cluster([{}, { maintenance: true }, {}]);
    expect(
      diagnoseCluster(
        resting,
        { ...deployed(desired), hosts: away('E_UNREACHABLE', 'it is in maintenance').hosts },
        new Map(),
      ),
    ).toEqual([]);
  });
});

describe('untrusted text from logs and error messages', () => {
  it('is truncated to fit a table cell', () => {
    const [one] = diagnosed(BE, { row: { err_msg: `Unmatched token ${'x'.repeat(100_000)}` } });
    expect(one?.seen.length).toBeLessThan(400);
    const [other] = diagnosed(FE, { log: `Permission denied ${'y'.repeat(100_000)}` });
    expect(other?.seen.length).toBeLessThan(400);
  });

  it('is matched and shown without ANSI colour codes', () => {
    expect(first(FE, { log: '\u001b[31mERROR\u001b[0m Permission\u001b[1m denied' })).toEqual({
      code: 'D_PERMISSION',
      seen: 'ERROR Permission denied',
    });
  });
});

it.each([
  [FE, 'Invalid maximum heap size: -Xmxm\nError: Could not create the Java Virtual Machine.'],
  [BE, "Invalid value of config 'priority_networks': ' ${HOST_IP}/32'\nerror read config file. "],
])('blames no key of cluster.yaml if the adopted container of %s refuses its conf', (node, log) => {
  const todos = diagnosed(node, { log, container: { is_adopted: true } }).map(({ todo }) => todo);
  expect(todos[0]).toContain('replaces the container');
  expect(todos.join()).not.toMatch(/_conf|_java_options/);
});
