/** Logs of nodes of 4.1 that do not start, as their containers have them. */

/** With fewer than 65,535 open files, start_backend.sh complains at every start, also at one that succeeds. */
export const BEGINNING = [
  '2026-12-26T07:45:46Z be-entrypoint: starting with the storage of cluster 1309503231',
  '/opt/starrocks/be/bin/common.sh: line 159: ulimit: max user processes: cannot modify limit: Operation not permitted',
  "chmod: changing permissions of '/opt/starrocks/be/lib/starrocks_be': Operation not permitted",
  '/opt/starrocks/be/bin/start_backend.sh: line 208: ulimit: open files: cannot modify limit: Operation not permitted',
  'start time: Sat Dec 26 07:45:46 UTC 2026, server uptime:  07:45:46 up  1:58,  0 user,  load average: 30.90, 27.57, 26.56',
  "Run with JEMALLOC_CONF: 'percpu_arena:percpu,oversize_threshold:0,muzzy_decay_ms:5000,dirty_decay_ms:5000'",
].join('\n');

/** The next start has begun already. */
const endsWith = (...lines: readonly string[]): string =>
  [BEGINNING, ...lines, BEGINNING].join('\n');

const FRAMES = Array.from(
  { length: 12 },
  () => '    @          0x29fce91 (/opt/starrocks/be/lib/starrocks_be+0x29fce90)',
);

/** The texts are those of storage_engine.cpp. */
export const FEW_FILES = endsWith(
  'I20261226 07:48:09.943212 139799095095680 daemon.cpp:378] openssl aesni support: 1',
  'E20261226 07:48:10.114007 139799095095680 storage_engine.cpp:428] File descriptor number is less than 60000. Please use (ulimit -n) to set a value equal or greater than 60000',
  'E20261226 07:48:10.114391 139799095095680 starrocks_be.cpp:78] file descriptors limit is too small',
  ...FRAMES,
);

export const WRONG_VALUE = endsWith(
  'Ignored unknown config: starlet_port',
  "Invalid value of config 'be_service_threads': ' 1.5'",
  'error read config file. ',
);

export const TAKEN_PORT = endsWith(
  'I20261226 07:47:17.087239 140670169264512 starrocks_be.cpp:237] BRPC server bind to host: 0.0.0.0, port: 8060',
  'E20261226 07:47:17.092325 140670169264512 server.cpp:1068] Fail to listen 0.0.0.0:8060',
  'E20261226 07:47:17.092339 140670169264512 starrocks_be.cpp:239] BRPC service did not start correctly, exiting errcoe: -1',
  ...FRAMES,
);

export const FULL_DISK = endsWith(
  'F20261226 07:49:09.475435 139980530626944 starrocks_main.cpp:248] read write test file failed, path=/opt/starrocks/be/storage',
  ...FRAMES,
);

/** The end of a normal stop. */
export const STOPPED = [
  'I20261226 07:14:13.886701 starrocks_be.cpp:356] BE exit step 10: exec env destroy successfully',
  'E20261226 07:14:14.600635 starrocks_be.cpp:362] BE exit step 11: cache env destroy successfully',
  'I20261226 07:14:14.600656 starrocks_be.cpp:375] BE exited successfully',
].join('\n');

/** The files storage/meta/*.sst were cut to half. */
export const DAMAGED_HEADERS = endsWith(
  'W20261227 06:16:40.786953 140083554554240 storage_engine.cpp:106] open engine failed, error: Internal error: init path failed, error=Corruption: Corruption: file is too short (45817 bytes) to be an sstable/opt/starrocks/be/storage/meta/000012.sst in file /opt/starrocks/be/storage/meta/MANIFEST-000014;',
  'E20261227 06:16:40.790612 140083554554240 starrocks_be.cpp:76] init path failed, error=Corruption: Corruption: file is too short (45817 bytes) to be an sstable/opt/starrocks/be/storage/meta/000012.sst in file /opt/starrocks/be/storage/meta/MANIFEST-000014;',
  'terminate called without an active exception',
  '*** SIGABRT (@0x23) received by PID 35 (TID 0x7f67be821180) LWP(35) from PID 35; stack trace: ***',
  '    @     0x7f67c4e6acd2 __gnu_cxx::__verbose_terminate_handler() [clone .cold]',
  '    @     0x7f67c4e7da1a __cxxabiv1::__terminate(void (*)())',
  '    @     0x7f67c4e6a84d std::terminate()',
);

/** An FE, after 4 kB were overwritten in the older of two .jdb files. */
export const DAMAGED_JOURNAL = [
  '2026-12-27 06:19:37.133Z ERROR (main|1) [StarRocksFEServer.start():207] StarRocksFE start failed',
  'com.starrocks.journal.JournalException: failed to setup environment after retried 3 times',
  'Caused by: com.sleepycat.je.EnvironmentFailureException: (JE 18.3.20) 10.213.160.12_9010_1798350863842(-1):/opt/starrocks/fe/meta/bdb The environment may not be opened due to persistent data corruption that was detected earlier. The marker file (7fffffff.jdb) may be deleted to allow recovery, but this is normally unsafe and not recommended. Original exception:',
  'com.sleepycat.je.util.LogVerificationException: Log is invalid, fileName: 00000000.jdb fileNumber: 0x0 logEntryOffset: 0x47fa49 logEntrySize: 872827 verifyState: INVALID reason: com.sleepycat.je.log.ChecksumException: Location 0x0/0x47fa49 expected 2995760229 got 2939239966',
  'com.sleepycat.je.util.LogVerificationException: Log is invalid, fileName: 00000000.jdb fileNumber: 0x0 logEntryOffset: 0x47fa49 logEntrySize: 872827 verifyState: INVALID reason: com.sleepycat.je.log.ChecksumException: Location 0x0/0x47fa49 expected 2995760229 got 2939239966',
  '\tat com.sleepycat.je.utilint.LogVerifier.newVerifyException(LogVerifier.java:441)',
  '\tat com.sleepycat.je.utilint.LogVerifier.newVerifyException(LogVerifier.java:422)',
  'Caused by: com.sleepycat.je.log.ChecksumException: Location 0x0/0x47fa49 expected 2995760229 got 2939239966',
].join('\n');
