/** Logs of BEs of 4.1 that do not start, as their containers have them. */

/** With fewer than 65,535 open files, start_backend.sh complains at every start, also at one that succeeds. */
export const BEGINNING = [
  '2026-12-26T07:45:46Z be-entrypoint: starting with the storage of cluster 1309503231',
  "chmod: changing permissions of '/opt/starrocks/be/lib/starrocks_be': Operation not permitted",
  '/opt/starrocks/be/bin/start_backend.sh: line 208: ulimit: open files: cannot modify limit: Operation not permitted',
  'start time: Sat Dec 26 07:45:46 UTC 2026, server uptime:  07:45:46 up  1:58,  0 user,  load average: 30.90, 27.57, 26.56',
  "Run with JEMALLOC_CONF: 'percpu_arena:percpu,oversize_threshold:0,muzzy_decay_ms:5000,dirty_decay_ms:5000'",
].join('\n');

/** The next start has begun already. */
const endsWith = (...lines: readonly string[]): string => [BEGINNING, ...lines, BEGINNING].join('\n');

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
