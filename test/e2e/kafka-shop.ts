import { expect, vi } from 'vitest';
import type { Row } from '../faults/ask.ts';
import { type Kafka, startKafka } from '../lab/kafka.ts';
import { patience } from '../lab/real-images.ts';

/** Each has a topic, a table and a job of its name. Both tables have duplicate keys, so they show a doubled row. */
const FEEDS = {
  events: {
    clauses: "COLUMNS TERMINATED BY ',', COLUMNS (id)",
    format: 'csv',
    message: (n: number) => `${n}`,
    row: (n: number) => n,
  },
  totals: {
    clauses: 'COLUMNS (n, id = (n + 1) * 2)',
    format: 'json',
    message: (n: number) => `{"n":${n}}`,
    row: (n: number) => (n + 1) * 2,
  },
} as const;

type Feed = keyof typeof FEEDS;
type Sql = (statement: string) => Promise<Row[]>;

const NAMES = Object.keys(FEEDS) as Feed[];
const MESSAGE_MS = 200;

/** The database `shop`, which two routine loads fill all the time, and the person who looks after it. */
export class KafkaShop {
  readonly kafka: Kafka;
  readonly #sql: Sql;
  readonly #timer: NodeJS.Timeout;
  isSending = true;
  #sent = 0;
  /** How many messages the restores of each table have said may load twice. */
  readonly #doubts = new Map<Feed, number>();

  private constructor(kafka: Kafka, sql: Sql) {
    this.kafka = kafka;
    this.#sql = sql;
    this.#timer = setInterval(() => {
      if (this.isSending) this.send(1);
    }, MESSAGE_MS);
  }

  /** Sends so many messages to each topic. */
  send(count: number): void {
    for (let left = count; left > 0; left--) {
      this.#sent++;
      for (const name of NAMES) this.kafka.send(name, this.#sent, FEEDS[name].message(this.#sent));
    }
  }

  /** @param address of this machine, for the broker */
  static async start(address: string, sql: Sql): Promise<KafkaShop> {
    return new KafkaShop(await startKafka(address, NAMES), sql);
  }

  async create(replicas: number): Promise<void> {
    await this.#sql('CREATE DATABASE shop');
    for (const name of NAMES) {
      const table = `CREATE TABLE IF NOT EXISTS shop.${name} (id BIGINT) DUPLICATE KEY (id) DISTRIBUTED BY HASH (id) BUCKETS 2 PROPERTIES ("replication_num" = "${replicas}")`;
      // A new BE takes no table before its first report of its disks, and no job until the leader has counted its slots.
      const soon = { timeout: patience(30_000), interval: 1000 };
      await vi.waitFor(() => this.#sql(table), soon);
      await vi.waitFor(
        () => this.#createJob(name, '"property.kafka_default_offsets" = "OFFSET_BEGINNING"'),
        soon,
      );
    }
  }

  #createJob(name: Feed, start: string): Promise<unknown> {
    return this.#sql(
      `CREATE ROUTINE LOAD shop.${name} ON ${name} ${FEEDS[name].clauses} PROPERTIES ("format" = "${FEEDS[name].format}", "max_batch_interval" = "5") FROM KAFKA ("kafka_broker_list" = "${this.kafka.broker}", "kafka_topic" = "${name}", ${start})`,
    );
  }

  /** Does what a screen says, with the original clauses where it asks for them, and notes its doubts. */
  async follow(screen: string): Promise<void> {
    for (const [statement, name] of screen.matchAll(
      /^[A-Z]+ ROUTINE LOAD (?:FOR )?`shop`\.`(\w+)`.*;$/gm,
    ))
      await this.#sql(statement.replace('<your clauses>', FEEDS[name as Feed].clauses));
    for (const [, name, count] of screen.matchAll(
      /routine load shop\.(\w+) .* up to (\d+) message.* printed statement/g,
    ))
      this.#doubts.set(name as Feed, (this.#doubts.get(name as Feed) ?? 0) + Number(count));
    for (const [, name, group = ''] of screen.matchAll(
      /routine load shop\.(\w+) .* Kafka shows for the group (\S+):/g,
    )) {
      const offsets = await this.kafka.offsetsOf(group);
      await this.#sql(`STOP ROUTINE LOAD FOR shop.${name}`);
      await this.#createJob(
        name as Feed,
        `"kafka_partitions" = "${[...offsets.keys()]}", "kafka_offsets" = "${offsets}"`,
      );
    }
  }

  async states(): Promise<Record<string, string | undefined>> {
    return Object.fromEntries(
      (await this.#sql('SHOW ROUTINE LOAD FROM shop')).map(row => [row['Name'], row['State']]),
    );
  }

  /** Waits for every message that was sent until now. No row may be wrong, nor doubled beyond the printed doubt. */
  async expectEachMessageOnce(names: readonly Feed[] = NAMES): Promise<void> {
    const due = this.#sent;
    for (const name of names) {
      const rowsUpTo = (length: number) =>
        Array.from({ length }, (_, at) => FEEDS[name].row(at + 1));
      const readAll = async (): Promise<number[]> => {
        const found = (await this.#sql(`SELECT * FROM shop.${name} LIMIT 1000000`)).map(row =>
          Number(row['id']),
        );
        const present = new Set(found);
        expect(
          rowsUpTo(due).filter(row => !present.has(row)).length,
          `rows that ${name} lacks`,
        ).toBe(0);
        return found;
      };
      const rows = await vi.waitFor(readAll, {
        timeout: patience(30_000),
        interval: patience(400),
      });
      const right = new Set(rowsUpTo(this.#sent));
      expect(
        rows.filter(row => !right.has(row)),
        `wrong rows of ${name}`,
      ).toEqual([]);
      expect(rows.length - new Set(rows).size, `doubled rows of ${name}`).toBeLessThanOrEqual(
        this.#doubts.get(name) ?? 0,
      );
    }
  }

  /** Waits until each job has told Kafka of all messages, which it does after its transaction. */
  async expectOffsetsInKafka(): Promise<void> {
    for (const { CustomProperties = '' } of await this.#sql('SHOW ROUTINE LOAD FROM shop')) {
      const total = async () =>
        (await this.kafka.offsetsOf(JSON.parse(CustomProperties)['group.id'])).reduce(
          (sum, one) => sum + one,
          0,
        );
      await expect.poll(total, { timeout: patience(20_000) }).toBe(this.#sent);
    }
  }

  stop(): Promise<void> {
    clearInterval(this.#timer);
    return this.kafka.stop();
  }
}
