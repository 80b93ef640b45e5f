import { appendFileSync, readFileSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  bootstrap,
  leaderOf,
  type Machine,
  openSite,
  type Row,
  type Site,
  until,
} from './machine.ts';

const transcript = (file: string): string =>
  readFileSync(join(import.meta.dirname, 'transcripts', file), 'utf8');

/** Replaces the values in each column by their kind: times, addresses, versions, numbers and sizes. */
function shape(row: readonly string[]): readonly string[] {
  return row.map(value =>
    value
      .replaceAll(/\d{4}-\d\d-\d\d \d\d:\d\d:\d\d/g, '<time>')
      .replaceAll(/\d+\.\d+\.\d+\.\d+/g, '<address>')
      .replaceAll(/\d+\.\d+\.\d+-[0-9a-f]{7,10}/g, '<version>')
      .replaceAll(/_\d{13}/g, '_<ms>')
      .replaceAll(/\d+\.\d+( ?)(?:[KMGT]?B)/g, '<size>$1B')
      .replaceAll(/\d+\.\d+ %/g, '<n> %')
      .replaceAll(/\d+/g, '<n>'),
  );
}

function table(text: string): {
  readonly columns: readonly string[];
  readonly rows: readonly (readonly string[])[];
} {
  const [columns = [], ...rows] = text
    .split('\n')
    .filter(line => line !== '')
    .map(line => line.split('\t'));
  return { columns, rows };
}

function expectLike(rows: readonly Row[], file: string): void {
  const real = table(transcript(file));
  expect(rows.map(row => Object.keys(row))).toEqual(rows.map(() => real.columns));
  expect(shapes(rows.map(row => Object.values(row)))).toEqual(shapes(real.rows));
}

/** Sorts the rows, because a real FE keeps them in a hash map. */
const shapes = (rows: readonly (readonly string[])[]): readonly string[] =>
  rows.map(row => shape(row).join('\t')).sort();

/** Three followers, the first of them the leader, and three BEs. */
async function threeOfBoth(site: Site): Promise<void> {
  await bootstrap(site, 3);
  const asked = site.machine(2);
  for (const machine of [1, 2, 3].map(number => site.machine(number))) {
    machine.start('be');
    await asked.sql(`ALTER SYSTEM ADD BACKEND "${machine.heartbeat}"`);
  }
  await until('all BEs are alive', async () => {
    const rows = await asked.sql('SHOW BACKENDS');
    return rows.length === 3 && rows.every(row => row['Alive'] === 'true');
  });
}

/** Returns what the real StarRocks answered to each statement, and what the stand-in answers. */
async function answers(
  file: string,
  asked: Machine,
  known: ReadonlyMap<string, string>,
  isPlayed: (statement: string, answer: string) => boolean,
): Promise<{ readonly real: readonly string[]; readonly ours: readonly string[] }> {
  const here = (text: string): string =>
    [...known].reduce((all, [real, ours]) => all.replaceAll(real, ours), text);
  const resolver = / (?:Temporary failure in name resolution|Name or service not known)/;
  const [real, ours]: [string[], string[]] = [[], []];
  for (const block of transcript(file).split('\n\n').slice(1)) {
    const [statement = '', ...rest] = block.trim().split('\n');
    const answer = rest.join('\n') || 'it succeeded';
    if (statement === '' || !isPlayed(statement, answer)) continue;
    real.push(`${statement}: ${here(answer).replace(resolver, ' <resolver>')}`);
    ours.push(
      `${statement}: ${(await asked.refusal(here(statement))).replace(resolver, ' <resolver>')}`,
    );
  }
  return { real, ours };
}

describe('simulated StarRocks 3.3 with three followers and three BEs', () => {
  let site: Site;
  let leader: Machine;
  let follower: Machine;
  let machines: readonly Machine[];

  beforeAll(async () => {
    site = await openSite(101, '3.3.15');
    machines = [1, 2, 3].map(number => site.machine(number));
    [leader, follower] = [site.machine(1), site.machine(2)];
    await threeOfBoth(site);
    expect(await leaderOf(follower, machines)).toBe(leader);
  });
  afterAll(() => site.close());

  it('answers SHOW FRONTENDS as a real FE does, whichever FE is asked', async () => {
    expectLike(await follower.sql('SHOW FRONTENDS'), '3.3/show-frontends.tsv');
  });

  it("answers SHOW PROC '/frontends' on a follower as a real FE does", async () => {
    expectLike(await follower.sql("SHOW PROC '/frontends'"), '3.3/proc-frontends-follower.tsv');
  });

  it("answers SHOW BACKENDS and SHOW PROC '/backends' as a real FE does", async () => {
    expectLike(await follower.sql('SHOW BACKENDS'), '3.3/show-backends.tsv');
    const local = table(transcript('3.3/proc-backends-follower.tsv'));
    const rows = await follower.sql("SHOW PROC '/backends'");
    expect(Object.keys(rows[0] ?? {})).toEqual(local.columns);
  });

  it('shows a newly added FE and BE as a real FE does', async () => {
    await follower.sql('ALTER SYSTEM ADD FOLLOWER "127.0.0.97:9010"');
    const row = (await follower.sql('SHOW FRONTENDS')).find(({ IP }) => IP === '127.0.0.97');
    const real = table(transcript('3.3/show-frontends-just-added.tsv')).rows[0] ?? [];
    expect(shape(Object.values(row ?? {}))).toEqual(shape(real));
    await follower.sql('ALTER SYSTEM DROP FOLLOWER "127.0.0.97:9010"');

    await follower.sql('ALTER SYSTEM ADD BACKEND "127.0.0.98:9050"');
    const added = (await follower.sql('SHOW BACKENDS')).find(({ IP }) => IP === '127.0.0.98');
    const realBackend = table(transcript('3.3/show-backends-just-added.tsv')).rows[2] ?? [];
    expect(shape(Object.values(added ?? {}))).toEqual(shape(realBackend));
    await follower.sql('ALTER SYSTEM DROP BACKEND "127.0.0.98:9050"');
  });

  it('refuses statements with the error messages of a real FE', async () => {
    const known = new Map([
      ['10.88.0.11', site.machine(3).address],
      ['10.88.0.12', follower.address],
      ['10.88.0.13', leader.address],
      // No resolver knows this name, on any machine.
      ['nohost', 'nohost.invalid'],
    ]);
    const isPlayed = (_: string, answer: string): boolean => !answer.startsWith('+');
    const { real, ours } = await answers('3.3/statements.txt', follower, known, isPlayed);
    expect(ours).toEqual(real);
    expect(real).toHaveLength(17);
  });

  it('answers SELECT VERSION() and ADMIN SHOW FRONTEND CONFIG', async () => {
    expect(await follower.sql('SELECT VERSION()')).toEqual([{ 'version()': '5.1.0' }]);
    await follower.sql("ADMIN SET FRONTEND CONFIG ('disable_balance'='true')");
    expect(await follower.sql("ADMIN SHOW FRONTEND CONFIG LIKE '%disable_balance%'")).toEqual([
      {
        Key: 'tablet_sched_disable_balance',
        AliasNames: '[disable_balance]',
        Value: 'true',
        Type: 'boolean',
        IsMutable: 'true',
        Comment: '',
      },
    ]);
  });

  it('answers HTTP requests with the same bytes as a real FE', async () => {
    const blocks = transcript('3.3/http.txt').split(/\n\n\n/);
    const block = (title: string): string => blocks.find(text => text.startsWith(title)) ?? '';
    const wanted = (title: string): string => block(title).split('\n').slice(1).join('\n').trim();
    const third = site.machine(3);
    const stranger = `127.0.0.${(process.pid % 200) + 20}`;

    const get = (path: string, from = stranger): Promise<string> => raw(leader.address, path, from);
    expect(await get('/api/bootstrap')).toBe(wanted('GET http://10.88.0.11:8030/api/bootstrap'));
    expect(await get('/api/health')).toBe(wanted('GET http://10.88.0.11:8030/api/health'));
    const role = `/role?host=${third.address}&port=9010`;
    expect(await get(role)).toBe(
      wanted('GET http://10.88.0.11:8030/role?host=10.88.0.13&port=9010 (from a machine'),
    );
    expect(await get('/version')).toBe(wanted('GET http://10.88.0.11:8030/version'));
    const name = (await follower.frontend(third))?.['Name'] ?? '';
    expect(await get(role, follower.address)).toBe(
      wanted('GET http://10.88.0.11:8030/role?host=10.88.0.13&port=9010 (from 10.88.0.12').replace(
        '10.88.0.13_9010_1795437612987',
        name,
      ),
    );
    expect(await get('/role?host=127.9.9.9&port=9010', follower.address)).toBe(
      wanted('GET /role for a host that is not registered'),
    );
    expect((await get('/api/bootstrap?token=wrong')).split('\n').at(-1)).toBe(
      wanted('GET /api/bootstrap?token=wrong'),
    );
    expect(await leader.get('/api/health', 8040)).toBe('{"status": "OK","msg": "To Be Added"}');
  });
});

/** Status line, headers and body as they came. */
function raw(host: string, path: string, from: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const asked = request(
      { host, port: 8030, path, localAddress: from, headers: { connection: 'keep-alive' } },
      response => {
        const headers: string[] = [];
        for (let i = 0; i < response.rawHeaders.length; i += 2) {
          headers.push(`${response.rawHeaders[i]?.toLowerCase()}: ${response.rawHeaders[i + 1]}`);
        }
        let body = '';
        response.on('data', (chunk: Buffer) => {
          body += chunk.toString();
        });
        response.on('end', () => {
          const status = `HTTP/1.1 ${response.statusCode} ${response.statusMessage}`;
          asked.destroy();
          resolve([status, ...headers, '', body].join('\n').trim());
        });
      },
    );
    asked.on('error', reject);
    asked.end();
  });
}

describe('simulated StarRocks 3.5 with one FE, one BE and a follower that never started', () => {
  let site: Site;
  let fe: Machine;

  beforeAll(async () => {
    site = await openSite(102, '3.5.1');
    fe = site.machine(1);
    await bootstrap(site, 1);
    fe.start('be', [], { STANDIN_TABLETS: '0' });
    await fe.sql(`ALTER SYSTEM ADD BACKEND "${fe.heartbeat}"`);
    await until('the BE is alive', async () => (await fe.backend(fe))?.['Alive'] === 'true');
    await until(
      'the FE has seen itself',
      async () => (await fe.frontend(fe))?.['LastHeartbeat'] !== 'NULL',
    );
    await fe.sql('ALTER SYSTEM ADD FOLLOWER "127.0.0.96:9010"');
  });
  afterAll(() => site.close());

  it('puts Id first in SHOW FRONTENDS', async () => {
    expectLike(await fe.sql('SHOW FRONTENDS'), '3.5/show-frontends.tsv');
    expectLike(await fe.sql("SHOW PROC '/frontends'"), '3.5/proc-frontends.tsv');
  });

  it('has StatusCode as the last column of SHOW BACKENDS', async () => {
    expectLike(await fe.sql('SHOW BACKENDS'), '3.5/show-backends.tsv');
  });

  it('announces MySQL 8.0.33', async () => {
    expect(await fe.sql('SELECT VERSION()')).toEqual([{ 'version()': '8.0.33' }]);
    expect((await fe.sql('SELECT current_version()'))[0]?.['current_version()']).toMatch(
      /^3\.5\.1-[0-9a-f]{7}$/,
    );
  });
});

describe('simulated StarRocks 4.1 with one FE in shared-data mode', () => {
  let site: Site;
  let fe: Machine;

  beforeAll(async () => {
    site = await openSite(107, '4.1.0', { STANDIN_TABLETS: '0' });
    fe = site.machine(1);
    appendFileSync(fe.path('fe/conf/fe.conf'), 'run_mode = shared_data\n');
    await bootstrap(site, 1);
    await until(
      'the FE has seen itself',
      async () => (await fe.frontend(fe))?.['LastHeartbeat'] !== 'NULL',
    );
  });
  afterAll(() => site.close());

  /** Replaces what no two clusters have in common; ports and counts stay. */
  const common = (answer: string): string =>
    answer
      .replaceAll(/\d{4}-\d\d-\d\d \d\d:\d\d:\d\d/g, '<time>')
      .replaceAll(/4\.1\.0-[0-9a-f]{7}/g, '<version>')
      .replaceAll(/\b\d+(?=\t\S+_9010_)/g, '<id>')
      .replaceAll(/_\d{13}/g, '_<ms>')
      .replaceAll(/\b\d{5,}\b/g, '<id>')
      .replaceAll(/true\t\d+\t<time>/g, 'true\t<journal>\t<time>');

  async function answer(statement: string): Promise<string> {
    const refusal = await fe.refusal(statement);
    if (refusal !== 'it succeeded') return refusal;
    if (!/^(SHOW|DESC) /.test(statement)) return '';
    const rows = await fe.sql(statement);
    return [Object.keys(rows[0] ?? {}), ...rows.map(row => Object.values(row))]
      .map(row => row.join('\t'))
      .join('\n');
  }

  it('answers each recorded statement as the real FE did', async () => {
    const [statements = '', withNode = ''] = transcript('4.1/statements-shared-data.txt')
      .replaceAll('10.88.0.11', fe.address)
      .split('\n\n\nWith a node');
    const blocks = statements.split('\n\n').slice(1);
    expect(blocks).toHaveLength(23);
    for (const block of blocks) {
      const [statement = '', ...real] = block.split('\n');
      const ours = await answer(statement);
      expect(`${statement}\n${common(ours)}`).toBe(`${statement}\n${common(real.join('\n'))}`);
    }

    fe.start('cn');
    const row = await until('the node is alive', async () => {
      const [seen] = await fe.sql('SHOW COMPUTE NODES');
      return seen?.['Alive'] === 'true' ? seen : null;
    });
    const shown = Object.entries(row).map(([column, value]) => `${column.padStart(21)}: ${value}`);
    const cores = (text: string): string =>
      common(text).replace(/(CpuCores|WorkerId): \d+/g, '$1: <n>');
    expect(cores(shown.join('\n'))).toBe(cores(withNode.split('\n').slice(2).join('\n').trimEnd()));
  });
});

describe('simulated StarRocks 4.1 with three followers and three BEs', () => {
  let site: Site;
  let leader: Machine;

  beforeAll(async () => {
    site = await openSite(105, '4.1.0', { STANDIN_TABLETS: '0', TZ: 'America/New_York' });
    leader = site.machine(1);
    await threeOfBoth(site);
  });
  afterAll(() => site.close());

  it('answers SHOW and SHOW PROC as a real FE does', async () => {
    for (const [statement, file] of [
      ['SHOW FRONTENDS', 'show-frontends'],
      ["SHOW PROC '/frontends'", 'proc-frontends'],
      ['SHOW BACKENDS', 'show-backends'],
      ["SHOW PROC '/backends'", 'proc-backends'],
      ["SHOW PROC '/statistic'", 'proc-statistic'],
    ] as const) {
      expectLike(await leader.sql(statement), `4.1/${file}.tsv`);
    }
  });

  it('answers GET /metrics as a real leader does', async () => {
    const names = (text: string): string[] =>
      text
        .split('\n')
        .flatMap(line =>
          line === '' ? [] : line.startsWith('#') ? [line] : [line.replace(/ \S+$/, '')],
        );
    const machines = [1, 2, 3].map(number => site.machine(number));
    const real = machines.reduce(
      (text, { heartbeat }, index) => text.replaceAll(`10.88.0.1${index + 1}:9050`, heartbeat),
      transcript('4.1/metrics-fe-leader.txt'),
    );
    expect(names((await leader.get('/metrics')) ?? '').sort()).toEqual(names(real).sort());
  });

  it('accepts and refuses statements with the same messages as a real FE', async () => {
    const known = new Map([
      ['10.88.0.11', leader.address],
      ['10.88.0.12', site.machine(2).address],
      ['10.88.0.13', site.machine(3).address],
    ]);
    const others = /^SHOW (?:ALTER|LOAD|PLUGINS|BROKER|USERS|GRANTS)|information_schema/;
    const isPlayed = (statement: string, answer: string): boolean =>
      !others.test(statement) && (answer === 'it succeeded' || /^ERROR (?!2013)/.test(answer));
    const { real, ours } = await answers('4.1/statements.txt', leader, known, isPlayed);
    expect(ours).toEqual(real);
    expect(real).toHaveLength(21);
  });

  it('shows a newly added compute node and the FE config as a real FE does', async () => {
    const tables = transcript('4.1/statements.txt').split('\n\n');
    const like = async (statement: string): Promise<void> => {
      const real = table(
        tables.find(text => text.startsWith(`${statement}\n`))?.slice(statement.length) ?? '',
      );
      const rows = await leader.sql(statement);
      expect(rows.map(row => Object.keys(row))).toEqual(real.rows.map(() => real.columns));
      expect(shapes(rows.map(row => Object.values(row)))).toEqual(shapes(real.rows));
    };
    await leader.sql('ALTER SYSTEM ADD COMPUTE NODE "127.9.9.9:9150"');
    await like('SHOW COMPUTE NODES');
    await leader.sql('ALTER SYSTEM DROP COMPUTE NODE "127.9.9.9:9150"');
    await like("ADMIN SHOW FRONTEND CONFIG LIKE 'run_mode'");
    await like("ADMIN SHOW FRONTEND CONFIG LIKE 'tablet_sched_disable%'");
  });
});
