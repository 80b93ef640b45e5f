import { expect, it } from 'vitest';
import { type ClientInterruption, InterruptionMeter } from '#deploy/planner/verify/interruption.ts';

const [A, B, C] = ['10.0.0.1', '10.0.0.2', '10.0.0.3'] as const;
const STEP = 50;

/** The probes of a run by a clock of their own. Each FE is asked both questions every 50 ms. */
class Probes {
  now = 7000;
  readonly meter = new InterruptionMeter(this.now, A);
  readonly #fes: readonly string[];
  /** FEs that do not answer. */
  readonly down = new Set<string>();
  hasLeader = true;

  constructor(...fes: readonly string[]) {
    this.#fes = fes;
  }

  pass(ms: number): this {
    for (const end = this.now + ms; this.now < end;) {
      this.now += STEP;
      this.meter.tick(this.now);
      for (const fe of this.#fes) {
        this.#ask('read', fe, !this.down.has(fe));
        this.#ask('write', fe, !this.down.has(fe) && this.hasLeader);
      }
    }
    return this;
  }

  #ask(kind: 'read' | 'write', fe: string, isAnswered: boolean): void {
    if (isAnswered) this.meter.answered(kind, fe, this.now);
    else this.meter.failed(kind, fe, { beginMs: this.now - STEP, endMs: this.now });
  }

  get result(): ClientInterruption {
    return this.meter.result(this.now);
  }
}

const none = { count: 0, longest_seconds: 0, leader: null };

it('the downtime meter reports no interruption if every FE always answers', () => {
  const probes = new Probes(A, B).pass(10_000);
  expect(probes.result).toEqual({ probes: 400, failed: {}, reads: none, writes: none });
});

it('the downtime meter counts failed probes per FE, and no outage while another FE answers', () => {
  const probes = new Probes(A, B, C).pass(1000);
  probes.down.add(B);
  probes.pass(2000);
  probes.down.add(C);
  probes.pass(100);
  expect(probes.result).toMatchObject({ failed: { [B]: 42, [C]: 2 }, reads: none, writes: none });
});

it('the downtime meter ignores failed probes of an FE that the run stopped, until it answers again', () => {
  const probes = new Probes(A, B).pass(1000);
  const { meter, down } = probes;
  meter.beginStop(B);
  // It still answers while its files move into place.
  probes.pass(500);
  down.add(B);
  probes.pass(2000);
  meter.endStop(B);
  probes.pass(12_000);
  const [first, second] = [1000 + 500 + 2000 + 12_000, 1000 + 500];
  expect(probes.result).toMatchObject({ probes: (first + second) / STEP, failed: {} });
  down.clear();
  probes.pass(1000);
  down.add(B);
  probes.pass(100);
  expect(probes.result.failed).toEqual({ [B]: 2 });
});

it('the downtime meter ignores failed probes of an FE that has never answered', () => {
  const probes = new Probes(A, B);
  probes.down.add(B);
  expect(probes.pass(5000).result).toMatchObject({ probes: 100, failed: {} });
});

it('the downtime meter reports the time without a leader, and the old and the new leader', () => {
  const probes = new Probes(A, B, C).pass(1000);
  const { meter } = probes;
  meter.recordLeader(A, probes.now);
  meter.beginStop(A);
  probes.down.add(A);
  probes.hasLeader = false;
  probes.pass(2300);
  probes.hasLeader = true;
  probes.pass(500);
  meter.recordLeader(B, probes.now);
  const writes = { count: 1, longest_seconds: 2.4, leader: { from: A, to: B } };
  expect(probes.result).toMatchObject({ failed: {}, reads: none, writes });
  // A later gap has nothing to do with that.
  probes.hasLeader = false;
  probes.pass(4000);
  probes.hasLeader = true;
  probes.pass(100);
  meter.recordLeader(B, probes.now);
  expect(probes.result.writes).toEqual({ count: 2, longest_seconds: 4.1, leader: null });
});

it('the downtime meter measures the restart of the only FE from its last answer to its next one', () => {
  const probes = new Probes(A);
  probes.meter.beginStop(A);
  probes.pass(200).down.add(A);
  probes.pass(10_000);
  // Nobody knows yet how long it will be.
  expect(probes.result.reads).toEqual({ count: 1, longest_seconds: 10, leader: null });
  probes.down.clear();
  expect(probes.pass(1000).result.reads).toEqual({ count: 1, longest_seconds: 10.1, leader: null });
});

it('the downtime meter counts an outage from the start if no FE answers the first probe', () => {
  const probes = new Probes(A);
  probes.down.add(A);
  expect(probes.pass(3000).result.reads).toMatchObject({ count: 1, longest_seconds: 3 });
});

it('the downtime meter counts neither a short silence nor a slow first answer as an outage', () => {
  const probes = new Probes(A);
  for (let at = 0; at < 30; at += 1) {
    probes.now += STEP;
    probes.meter.tick(probes.now);
  }
  probes.pass(1000).down.add(A);
  probes.pass(900).down.clear();
  expect(probes.pass(1000).result.reads).toEqual(none);
});

it('the downtime meter ignores a probe that timed out because the runner itself was busy', () => {
  const probes = new Probes(A).pass(1000);
  const begin = probes.now;
  probes.now += 5000;
  // Its time limit is over, though the answer has been there for long.
  probes.meter.failed('read', A, { beginMs: begin, endMs: probes.now });
  expect(probes.pass(1000).result).toMatchObject({ failed: {}, reads: none, writes: none });
});

/** Sends an INSERT that ends after so many milliseconds. */
function insert(probes: Probes, ms: number, error: string | null = null): Probes {
  const ends = probes.meter.beginStatement('inserts', probes.now);
  ends(error, probes.pass(ms).now);
  return probes;
}

it('the downtime meter counts no pause between two statements, and lists only the statement kinds sent', () => {
  const probes = new Probes(A);
  insert(insert(probes, 100).pass(5000), 900).pass(5000);
  expect(probes.result.inserts).toEqual({ tried: 2, failed: 0, pauses: none });
  expect(Object.keys(probes.result)).toEqual(['probes', 'failed', 'reads', 'writes', 'inserts']);
});

it('the downtime meter counts failed INSERTs, and one pause from the first failure to the next success', () => {
  const probes = new Probes(A).pass(1000);
  insert(probes, 100, 'Not connected to 10.0.0.2:8060').pass(900);
  insert(probes, 5000, 'Tablet lost replicas').pass(1000);
  insert(probes, 300).pass(5000);
  expect(probes.result).toMatchObject({
    inserts: { tried: 3, failed: 2, pauses: { count: 1, longest_seconds: 7.3 } },
    last_error: 'Tablet lost replicas',
    writes: none,
  });
});

it('the downtime meter counts a slow or unfinished statement as a pause, not as a failure', () => {
  const probes = insert(new Probes(A), 2000);
  probes.meter.beginStatement('inserts', probes.now);
  expect(probes.pass(3000).result.inserts).toMatchObject({
    failed: 0,
    pauses: { count: 2, longest_seconds: 3 },
  });
});

it('the downtime meter counts no statement pause while the runner itself was busy', () => {
  const { meter, now } = new Probes(A).pass(1000);
  meter.beginStatement('loads', now)(null, now + 5000);
  expect(meter.result(now + 5000).loads?.pauses).toEqual(none);
});

it('the downtime meter treats an FE as away from its stop until it answers again', () => {
  const probes = new Probes(A, B);
  const away = () => [A, B].filter(fe => probes.meter.isAway(fe));
  probes.meter.beginStop(A);
  probes.pass(100).down.add(A);
  expect(away()).toEqual([A]);
  probes.meter.endStop(A);
  probes.pass(100).down.clear();
  expect(away()).toEqual([A]);
  probes.pass(100);
  expect(away()).toEqual([]);
});

it('the downtime meter keeps the error of a failed connection, but only of one that it counts', () => {
  const probes = new Probes(A);
  const connect = (error: string | null) =>
    probes.meter.connected(error, { beginMs: probes.now, endMs: probes.pass(100).now });
  connect('no proxy runs yet');
  expect(probes.result.last_error).toBeUndefined();
  for (const error of [null, 'refused', null]) connect(error);
  expect(probes.result).toMatchObject({
    connections: { tried: 3, failed: 1 },
    last_error: 'refused',
  });
});
