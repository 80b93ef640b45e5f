import { readFileSync } from 'node:fs';
import { Duplex } from 'node:stream';
import { expect, it, onTestFinished } from 'vitest';
import { DeployError } from '#deploy/base/error.ts';
import { withChangeGuard } from '#deploy/remote/ssh/change-guard.ts';
import { replaceLeader } from '#deploy/remote/starrocks/nodes/replace-leader.ts';
import { fakeFe } from '../fake-fe.ts';
import { transcript } from '../transcript.ts';

const recorded = readFileSync('test/stand-in/transcripts/4.1/transfer-master.txt', 'utf8');
const [REQUEST, ACCEPTED] = recorded.match(/(?<=^[<>] ).*\n/gm)?.slice(-2) ?? [];
const [REFUSED] = recorded.match(/(?<=^< ).*DEFAULT\n/m) ?? [];
const OPTIONS = {
  user: 'root',
  password: null,
  query_port: 9030,
  timeoutMs: 10_000,
  limitMs: 60_000,
  pauseMs: 1,
};

/** Two FEs, of which `na` leads. After each request, `na` gives these answers, and then stays with the last one. */
async function pair(
  reply: string | undefined,
  later: readonly ('na' | 'nb' | 'down')[],
  guard = async () => {},
) {
  const [row] = transcript('4.1/show-frontends.tsv');
  const requests: string[] = [];
  let answers = ['na'];
  const fe = async (name: string, next: () => string | undefined) => {
    const sql = await fakeFe();
    onTestFinished(() => sql.close());
    sql.answer = () => {
      const leader = next();
      return leader === 'down' ? 'cut' : [{ ...row, Name: leader ?? '', Role: 'LEADER' }];
    };
    const forward = async (_: string, port: number) =>
      port === OPTIONS.query_port ? sql.connect() : withChangeGuard(journal(), guard);
    return {
      row: { name, edit_log_port: 9010 },
      route: { address: name, clock_skew_ms: 0, forward },
    };
  };
  const journal = () =>
    new Duplex({
      read: () => undefined,
      write(chunk, _, done) {
        if (`${chunk}` === 'Service:\x05Group') this.push('\0');
        else {
          requests.push(`${chunk}`);
          answers = [...later];
          this.push(reply);
          this.push(null);
        }
        done();
      },
    });
  const leader = await fe('na', () => (answers.length > 1 ? answers.shift() : answers[0]));
  const successor = await fe('nb', () => answers.at(-1));
  return {
    replace: () => replaceLeader(leader, successor, OPTIONS),
    requests,
    unsaid: () => answers.slice(0, -1),
  };
}

it('sends the recorded request once, and waits until the old leader has restarted', async () => {
  const { replace, requests, unsaid } = await pair(ACCEPTED, [
    'nb',
    'down',
    'down',
    'down',
    'down',
    'nb',
  ]);
  await replace();
  expect([requests, unsaid()]).toEqual([[REQUEST], []]);
});

it("gives up after three refusals, and quotes JE's reason", async () => {
  const { replace, requests } = await pair(REFUSED, ['na']);
  await expect(replace()).rejects.toMatchObject({
    problem: {
      code: 'E_LEADER',
      message: expect.stringContaining('is not currently an active member'),
    },
  });
  expect(requests).toHaveLength(3);
});

it('sends no request once the run has lost its locks', async () => {
  const lost = new DeployError({
    code: 'E_LOCK_LOST',
    message: 'The locks are lost.',
    hint: 'Deploy again.',
  });
  const { replace, requests } = await pair(ACCEPTED, ['nb'], () => Promise.reject(lost));
  await expect(replace()).rejects.toBe(lost);
  expect(requests).toEqual([]);
});
