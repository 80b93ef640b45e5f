import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  addressSequenceForBeMove,
  applyStatement,
} from '#deploy/remote/starrocks/apply-statement.ts';
import type { SqlRow } from '#deploy/remote/starrocks/session/rows.ts';
import { type Answer, type FakeFe, fakeFe } from '../fake-fe.ts';
import { transcript } from '../transcript.ts';

const [OLD, NEW] = ['10.88.0.11', '10.88.0.19'];
const move = { kind: 'moveBackend', host: OLD, port: 9050, new_address: NEW } as const;

let fe: FakeFe;
let rows: SqlRow[];
/** What StarRocks answers if it refuses a host. */
let refuses: (host: string) => string | undefined;

beforeEach(async () => {
  rows = transcript('3.3/show-backends.tsv');
  refuses = () => undefined;
  fe = await fakeFe(sql => (sql === 'SHOW BACKENDS' ? rows : obey(sql)));
});
afterEach(() => fe.close());

/** Changes one BE of the host, as StarRocks does. */
function obey(sql: string): Answer {
  const [, from = '', to = ''] =
    /^ALTER SYSTEM MODIFY BACKEND HOST "(.+)" TO "(.+)"$/.exec(sql) ?? [];
  const error = refuses(to);
  if (error !== undefined) return { error };
  const found = rows.findIndex(row => row['IP'] === from);
  if (found === -1) return { error: `backend [${from}] not found` };
  rows = rows.map((row, at) => (at === found ? { ...row, IP: to } : row));
  return 'ok';
}

const apply = (statement: typeof move | (Omit<typeof move, 'host'> & { host: string }) = move) =>
  applyStatement(
    { connect: fe.connect, user: 'root', password: null, timeoutMs: 20_000 },
    statement,
    {
      limitMs: 0,
      pauseMs: 0,
    },
  );
const altered = () => fe.statements.filter(sql => !sql.startsWith('SHOW'));
const idAt = (host: string) => rows.find(row => row['IP'] === host)?.['BackendId'];

describe('changing the address of a BE', () => {
  it("goes through an intermediate address that StarRocks treats as a host name, and keeps the BE's id", async () => {
    const id = idAt(OLD);
    expect(await apply()).toBe('done');
    expect(altered()).toEqual([
      `ALTER SYSTEM MODIFY BACKEND HOST "${OLD}" TO "::ffff:${NEW}"`,
      `ALTER SYSTEM MODIFY BACKEND HOST "::ffff:${NEW}" TO "${NEW}"`,
    ]);
    expect([id, idAt(NEW)]).toEqual([expect.any(String), id]);
    expect(await apply()).toBe('already');
  });

  it('resumes after a run that was killed between the two statements', async () => {
    obey(`ALTER SYSTEM MODIFY BACKEND HOST "${OLD}" TO "::ffff:${NEW}"`);
    expect(await apply({ ...move, host: `::ffff:${NEW}` })).toBe('done');
    expect(altered()).toEqual([`ALTER SYSTEM MODIFY BACKEND HOST "::ffff:${NEW}" TO "${NEW}"`]);
  });

  it.each([
    [
      'unknown host',
      (host: string) => (host.startsWith('::') ? `unknown host ${host}` : undefined),
      OLD,
    ],
    [
      "Can't change ip to ip",
      (host: string) => (host === NEW ? "Can't change ip to ip" : undefined),
      `::ffff:${NEW}`,
    ],
  ])('fails with a hint to use a host name if StarRocks says %s', async (says, refusal, from) => {
    refuses = refusal;
    const id = idAt(OLD);
    await expect(apply()).rejects.toMatchObject({
      problem: {
        code: 'E_ADDRESS_MOVED',
        message: expect.stringContaining(says),
        hint: expect.stringContaining(
          `Run \`ALTER SYSTEM MODIFY BACKEND HOST "${from}" TO "NAME"\``,
        ),
      },
    });
    expect(idAt(from)).toBe(id);
    expect(altered().join()).not.toContain('ADD BACKEND');
  });

  it('fails with E_ADDRESS_MOVED if SHOW BACKENDS does not list the BE', async () => {
    rows = rows.filter(row => row['IP'] !== OLD);
    await expect(apply()).rejects.toMatchObject({ problem: { code: 'E_ADDRESS_MOVED' } });
  });
});

it("a BE's host name changes without an intermediate address, and a malformed address is refused", () => {
  expect(addressSequenceForBeMove({ ...move, host: 'db-2', new_address: 'db-9' })).toEqual([
    'db-2',
    'db-9',
  ]);
  expect(() => addressSequenceForBeMove({ ...move, new_address: 'x" y' })).toThrow(
    'is not the address',
  );
});
