import { expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { evaluateAllMachineConditions } from '#deploy/diagnose/machine-checks.ts';
import { blockingConditionProblems } from '#deploy/planner/conditions/condition.ts';
import {
  formatSelfResolvedIps,
  HOST_NAMES_RESOLVE,
} from '#deploy/planner/conditions/host-names.ts';
import { cluster } from '../plan/worlds.ts';
import { examined, good, wellMachine } from './examined.ts';

const NAME: Readonly<Record<string, string>> = {
  '10.0.0.1': 'db-1',
  '10.0.0.2': 'db-2',
  '10.0.0.3': 'db-3',
};
const named: ClusterJson = JSON.parse(
  JSON.stringify(cluster([{}, {}, {}])).replaceAll(
    /10\.0\.0\.[123]/g,
    address => NAME[address] ?? address,
  ),
);

/** What `doctor` says of the first machine, which knows these names. */
function found(
  known_names: string,
  self_resolved_ips = 'db-1=10.0.0.1 db-2=10.0.0.2 db-3=10.0.0.3',
) {
  const all = evaluateAllMachineConditions(
    examined({ known_names, self_resolved_ips }, wellMachine(), named),
  );
  const [one] = all.filter(({ name }) => name === HOST_NAMES_RESOLVE.name);
  if (one === undefined) throw new Error('nobody looked at the names');
  return {
    level: one.level,
    says: one.says.split('. ')[0],
    command: one.command,
    refused: blockingConditionProblems('db-1', [one]),
  };
}

it('a machine that resolves all host names forwards and in reverse passes the check', () => {
  expect(found('db-2=10.0.0.2=db-2 db-1=10.0.0.1=db-1 db-3=10.0.0.3=db-3').level).toBe('ok');
  expect(found('db-1=10.0.0.1=? db-2=10.0.0.2=db-2 db-3=10.0.0.3=db-3').level).toBe('ok');
});

it.each([
  [
    'db-1=127.0.1.1=db-1 db-2=10.0.0.2=db-2',
    'db-1 is 127.0.1.1 on that machine itself',
    '10.0.0.1 db-1',
  ],
  [
    'db-1=10.0.0.1=db-1 db-2=?=? db-3=?=?',
    'db-1 knows no address of db-2, db-3',
    "10.0.0.2 db-2' '10.0.0.3 db-3",
  ],
  [
    'db-1=10.0.0.1=db-1 db-2=10.0.0.7=db-2',
    'On db-1, db-2 is 10.0.0.7, but that machine has 10.0.0.2',
    '',
  ],
])('a deploy is refused if a host name lookup gives %s', (known, says, lines) => {
  const { level, refused, ...one } = found(known);
  expect([level, refused.map(({ code }) => code)]).toEqual(['fail', ['E_NAMES']]);
  expect(one.says).toContain(says);
  expect(one.command).toBe(
    lines === '' ? '' : `printf '%s\\n' '' '${lines}' | sudo tee -a /etc/hosts`,
  );
});

it('a reverse lookup that gives another name is only a warning', () => {
  const { level, says } = found('db-1=10.0.0.1=db-1 db-2=10.0.0.2=two.old');
  expect([level, says]).toEqual(['warn', 'On db-1, 10.0.0.2 has two.old, not db-2']);
});

it('host names are not checked in a cluster that uses IP addresses', () => {
  expect(
    evaluateAllMachineConditions(examined()).some(({ name }) => name === HOST_NAMES_RESOLVE.name),
  ).toBe(false);
});

it("a machine's IP is taken from its own lookup of its name, unless that gives Debian's 127.0.1.1", () => {
  const of = (at: number, known_names: string) => {
    const { hosts } = named;
    const one = examined({ known_names }, wellMachine(), { ...named, hosts: hosts.slice(at) });
    return {
      ...one,
      probeAnswer: { machineFacts: { ...good, known_names }, connectResultsByTarget: {} },
    };
  };
  expect(
    formatSelfResolvedIps([
      of(0, 'db-1=10.0.0.1=db-1 db-2=9.9.9.9=?'),
      of(1, 'db-2=127.0.1.1=db-2'),
    ]),
  ).toBe('db-1=10.0.0.1');
});
