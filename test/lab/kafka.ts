import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Variables } from './host.ts';
import { isReal } from './real-images.ts';

export interface Kafka {
  /** `address:port` */
  readonly broker: string;
  /** The key chooses the partition. */
  send(topic: string, key: number, message: string): void;
  /** Returns the CURRENT-OFFSET of each partition for a consumer group. */
  offsetsOf(group: string): Promise<number[]>;
  stop(): Promise<void>;
}

const PARTITIONS = 3;

/** Starts a broker at an address of this machine: Kafka for real StarRocks, and a list of messages for the stand-in. */
export const startKafka = (address: string, topics: readonly string[]): Promise<Kafka> =>
  (isReal ? startRealKafka : startPlayedKafka)(address, topics);

async function startPlayedKafka(address: string, names: readonly string[]): Promise<Kafka> {
  const topics = new Map(
    names.map(name => [name, Array.from({ length: PARTITIONS }, (): string[] => [])]),
  );
  const groups = new Map<string, number[]>();
  const server = createServer(({ url = '' }, response) => {
    const [, topic = '', group = '', offsets = ''] = url.split('/');
    groups.set(
      group,
      offsets.split(',').map((one, at) => Math.max(Number(one), groups.get(group)?.[at] ?? 0)),
    );
    response.end(JSON.stringify(topics.get(topic) ?? []));
  });
  await once(server.listen(0, address), 'listening');
  return {
    broker: `${address}:${(server.address() as AddressInfo).port}`,
    send: (topic, key, message) => void topics.get(topic)?.[key % PARTITIONS]?.push(message),
    offsetsOf: async group => groups.get(group) ?? [],
    stop: async () => server.close().closeAllConnections(),
  };
}

const run = promisify(execFile);

const brokerSettings = (address: string, folder: string): string => `process.roles=broker,controller
node.id=1
controller.quorum.voters=1@${address}:9093
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://${address}:9092,CONTROLLER://${address}:9093
log.dirs=${folder}/data
log.cleaner.enable=false
num.partitions=${PARTITIONS}
offsets.topic.num.partitions=1
offsets.topic.replication.factor=1
broker.session.timeout.ms=120000
`;

const KAFKA_LIBS = 'KAFKA_LIBS';

/**
 * Has Maven download the broker's jars, unless KAFKA_LIBS names a folder with them: a story has no network.
 * @returns the variable that a story with a real broker needs
 */
export async function fetchKafka(folder: string, signal: AbortSignal): Promise<Variables> {
  if (process.env[KAFKA_LIBS] !== undefined) return {};
  const pom = join(import.meta.dirname, 'kafka.pom.xml');
  await run(
    'mvn',
    ['-q', '-B', '-f', pom, 'dependency:copy-dependencies', `-DoutputDirectory=${folder}`],
    { signal },
  );
  return { [KAFKA_LIBS]: folder };
}

/** Needs Java, and the variable from `fetchKafka`. */
async function startRealKafka(address: string, topics: readonly string[]): Promise<Kafka> {
  const folder = await mkdtemp(join(tmpdir(), 'lab-kafka-'));
  const [broker, settings, libs] = [
    `${address}:9092`,
    join(folder, 'server.properties'),
    process.env[KAFKA_LIBS],
  ];
  const java = ['-Xmx256m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', '-cp', `${libs}/*`];
  const children = new Map<string, ChildProcess>();
  const start = (name: string, words: readonly string[]) =>
    children.set(
      name,
      spawn('java', [...java, ...words], { stdio: ['pipe', 'ignore', 'inherit'] }),
    );
  const stop = async (): Promise<void> => {
    await Promise.all(
      [...children.values()].map(child => child.kill('SIGKILL') && once(child, 'exit')),
    );
    await rm(folder, { recursive: true, force: true });
  };
  try {
    await writeFile(settings, brokerSettings(address, folder));
    await run('java', [
      ...java,
      'kafka.tools.StorageTool',
      'format',
      '-t',
      'c3RhcnJvY2tzLWhhLWxhYg',
      '-c',
      settings,
    ]);
    start('the broker', ['kafka.Kafka', settings]);
    for (const topic of topics) {
      const place = ['--bootstrap-server', broker, '--topic', topic];
      await run('java', [...java, 'org.apache.kafka.tools.TopicCommand', '--create', ...place]);
      const patient = ['--request-timeout-ms', '60000', '--message-send-max-retries', '1000'];
      start(topic, [
        'kafka.tools.ConsoleProducer',
        ...place,
        ...patient,
        '--property',
        'parse.key=true',
      ]);
    }
  } catch (error) {
    await stop();
    throw error;
  }
  const offsetsOf = async (group: string): Promise<number[]> => {
    const tool = 'org.apache.kafka.tools.consumer.group.ConsumerGroupCommand';
    const { stdout } = await run('java', [
      ...java,
      tool,
      '--bootstrap-server',
      broker,
      '--describe',
      '--group',
      group,
      '--timeout',
      '60000',
    ]);
    const rows = [...stdout.matchAll(/^\S+ +\S+ +(\d+) +(\d+) /gm)];
    return rows.toSorted((a, b) => Number(a[1]) - Number(b[1])).map(row => Number(row[2]));
  };
  return {
    broker,
    offsetsOf,
    stop,
    send: (topic, key, message) => void children.get(topic)?.stdin?.write(`${key}\t${message}\n`),
  };
}
