import { expect, it } from 'vitest';
import { BE, diagnosed, FE } from './sick.ts';

const NO_VM = 'Error occurred during initialization of VM';
const NO_JVM = 'Error: Could not create the Java Virtual Machine.';
const OOM = 'java.lang.OutOfMemoryError';
const SCAN =
  'there is failure when scan rockdb tablet metas, quit process. loaded tablet: 0 error tablet: 0, path: /s error:';

/** The line that explains an exit, its code, a word of the right advice, and a general line that comes with it. */
type Exit = readonly [line: string, code: string, advice: string, generalLine?: string];

const OF_FRONTEND: readonly Exit[] = [
  [
    `${OOM}: unable to create native thread: possibly out of memory or process/resource limits reached`,
    'D_THREADS',
    'nproc',
    NO_VM,
  ],
  [`${OOM}: Java heap space`, 'D_JVM', 'fe_heap'],
  [
    `Exception: ${OOM} thrown from the UncaughtExceptionHandler in thread "main"`,
    'D_JVM',
    'fe_heap',
  ],
  [`${OOM}: Metaspace`, 'D_JVM', 'MaxMetaspaceSize'],
  [`${OOM}: Cannot reserve 4096 bytes of direct buffer memory`, 'D_JVM', 'MaxDirectMemorySize'],
  ['Could not reserve enough space for 8388608KB object heap', 'D_OOM', 'memory', NO_VM],
  [
    "[0.011s][error  ][logging] Error opening log file '/no/gc.log': No such file or directory",
    'D_JVM',
    'fe_files',
    NO_JVM,
  ],
  ["Could not open options file '/no/f'", 'D_JVM', 'fe_files', NO_JVM],
  ['Error opening zip file or JAR manifest missing : /no/a.jar', 'D_JVM', 'fe_files', NO_VM],
  ['Error: Config file not found: /no/f', 'D_JVM', 'fe_files'],
  [NO_VM, 'D_JVM', 'fe_java_options'],
  ['Error: JDK 11 is not supported, please use JDK version 17 or higher', 'D_JVM', 'JAVA_HOME'],
  ['java.io.IOException: Too many open files', 'D_OPEN_FILES', 'nofile'],
  [
    'java.io.FileNotFoundException: /opt/starrocks/fe/meta/image/ROLE (Read-only file system)',
    'D_STORAGE_UNWRITABLE',
    'dmesg',
  ],
  ['Invalid edit log type: local', 'D_CONF', 'fe_conf'],
  [
    "The configuration of 'enable_table_name_case_insensitive' does not support modification, the expected value is false, but the actual value is true",
    'D_CONF',
    'Revert',
  ],
  [
    'Unmatched run mode between config file and version file: shared_data vs shared_nothing. will exit!',
    'D_CONF',
    'Revert',
  ],
  ['default_master_key removed in config', 'D_CONF', 'Revert'],
  ['init default master key failed, will exit.', 'D_CONF', 'Revert'],
  ['Not compatible with meta version 5, current version is 4', 'D_META_UNREADABLE', 'roll back'],
  ['Cannot find a network interface matching FQDN: fe2.example.com', 'D_ADDRESS', 'getent'],
  [
    '[ARROW] Failed to start Arrow Flight SQL server on 0.0.0.0:9408. Its port might be occupied.',
    'D_PORT_TAKEN',
    'Stop that program',
  ],
];

const OF_BACKEND: readonly Exit[] = [
  ['load tablets encounter failure. stop BE process. path: /s', 'D_TABLETS_DAMAGED', 'rejoin'],
  [`${SCAN} Corruption: block checksum mismatch`, 'D_TABLETS_DAMAGED', 'rejoin'],
  [
    'meet too many error disks, process exit. max_ratio_allowed=0%',
    'D_STORAGE_UNWRITABLE',
    'dmesg',
  ],
  [
    'init path failed, error=IO error: /s/meta/CURRENT: Input/output error',
    'D_STORAGE_UNWRITABLE',
    'dmesg',
  ],
  ['what():  Resource temporarily unavailable', 'D_THREADS', 'nproc'],
  [
    'CPU flags check failed! The following instruction sets are enabled during compiling but not supported in current running env: avx2!',
    'D_NO_AVX2',
    'processor',
  ],
  ['pipeline_sink_io_thread_pool_queue_size shoule be greater than 0', 'D_CONF', 'be_conf'],
];

it.each([
  ...OF_FRONTEND.map(exit => ({ node: FE, exit })),
  ...OF_BACKEND.map(exit => ({ node: BE, exit })),
])(
  'a fatal exit has one cause, with the advice that fits it: $exit.0',
  ({ node, exit: [line, code, advice, generalLine = ''] }) => {
    expect(diagnosed(node, { log: `${line}\n${generalLine}` })).toMatchObject([
      { code, seen: line, todo: expect.stringContaining(advice) },
    ]);
  },
);

it('an option of the JVM that names OutOfMemoryError is no sign of one', () => {
  expect(diagnosed(FE, { log: '-Xmx8192m -XX:+ExitOnOutOfMemoryError' })).toMatchObject([
    { code: 'D_UNKNOWN' },
  ]);
});
