import { mutableSettings } from '#compiler/releases/live-settings.ts';
import { releaseWithoutBuild } from '#compiler/releases/release-table.ts';
import { beDefault } from '../be/be-config.ts';
import type { ConfigAnswer, ConfigQuestion } from '../be/heartbeat-message.ts';
import { scaled } from '../process/pace.ts';
import { askJsonLines } from '../wire/json-lines.ts';
import type { FrontendProcess } from './frontend-process.ts';
import type { Table } from './rows.ts';
import { SqlError } from './sql-error.ts';

const limits = { connectMs: scaled(5000, 1500), answerMs: scaled(5000, 1500) };

/** Returns null for a BE that does not exist or does not run, which is no error. */
async function ask(
  fe: FrontendProcess,
  id: string,
  question: ConfigQuestion,
): Promise<ConfigAnswer | null> {
  const be = fe.replication.state?.backends.find(one => String(one.id) === id && one.alive);
  if (be === undefined) return null;
  const target = { host: be.host, port: be.heartbeat_port, from: fe.me.host };
  return askJsonLines<ConfigAnswer>(target, question, limits);
}

/** Rows of information_schema.be_configs. */
export async function beValueRows(
  fe: FrontendProcess,
  id: string | null,
  names: readonly string[],
): Promise<Table> {
  const ids = id === null ? (fe.replication.state?.backends ?? []).map(be => String(be.id)) : [id];
  const answers = await Promise.all(ids.map(one => ask(fe, one, { names, set: {} })));
  return {
    columns: ['NAME', 'VALUE'],
    rows: answers.flatMap(answer => Object.entries(answer?.values ?? {})),
  };
}

/** Its rows of settings that can change, and that have one of these names or another value than their default. */
export async function runningBeRows(fe: FrontendProcess, names: readonly string[]): Promise<Table> {
  const rows = (fe.replication.state?.backends ?? []).map(async ({ id, version }) => {
    const release = releaseWithoutBuild(version || fe.release);
    const answer = await ask(fe, String(id), { names: mutableSettings('be', release), set: {} });
    return Object.entries(answer?.values ?? {}).flatMap(([name, value]) => {
      const byDefault = beDefault(name, release);
      return value !== byDefault || names.includes(name)
        ? [[String(id), name, value, byDefault]]
        : [];
    });
  });
  return { columns: ['BE_ID', 'NAME', 'VALUE', 'DEFAULT'], rows: (await Promise.all(rows)).flat() };
}

/** Rows of information_schema.be_metrics (schema_be_metrics_scanner.cpp). */
export async function beMetricRows(fe: FrontendProcess, names: readonly string[]): Promise<Table> {
  const rows = (fe.replication.state?.backends ?? []).map(async ({ id }) => {
    const answer = await ask(fe, String(id), { names: [], set: {} });
    return (answer?.metrics ?? []).flatMap(({ name, labels, value }) => {
      const short = name.replace('starrocks_be_', '');
      const listed = Object.entries(labels).map(pair => pair.join('='));
      return names.includes(short) ? [[String(id), short, listed.join(','), String(value)]] : [];
    });
  });
  return { columns: ['BE_ID', 'NAME', 'LABELS', 'VALUE'], rows: (await Promise.all(rows)).flat() };
}

let failedQueries = 0;

/** Plays a query whose fragment fails, on each living BE in turn. */
export async function failOnBackend(fe: FrontendProcess): Promise<never> {
  const living = (fe.replication.state?.backends ?? []).filter(({ alive }) => alive);
  const id = String(living[failedQueries++ % living.length]?.id);
  const error = `assert_true failed due to false value: BE:${id}`;
  await ask(fe, id, { names: [], set: {}, error });
  throw new SqlError(error);
}

/** An UPDATE of information_schema.be_configs. */
export async function setBeValue(
  fe: FrontendProcess,
  id: string,
  name: string,
  value: string,
): Promise<void> {
  const answer = await ask(fe, id, { names: [], set: { [name]: value } });
  if (answer?.refused != null) throw new SqlError(answer.refused, 5609, '22000');
}
