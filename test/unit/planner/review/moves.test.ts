import { describe, expect, it } from 'vitest';
import { reviewChange } from '#deploy/planner/review/review.ts';
import { renderReviewSummaryScreen } from '#deploy/report/run-screen.ts';
import { sides, three, yaml } from './sides.ts';

const fresh = ['192.168.1.20', '192.168.1.21', '192.168.1.22'];
const only = (kind: 'fe' | 'be', addresses: readonly string[]): string[] =>
  addresses.map(address => `{ address: ${address}, ${kind === 'fe' ? 'be' : 'fe'}: none }`);
const onNewMachines = (hosts: readonly string[]): string =>
  yaml(hosts).replace('_host: 192.168.1.10', '_host: 192.168.1.20');

function leftOver(base: string, head: string): string[] {
  const { problems, postponed } = reviewChange(sides(base, head));
  return [...problems, ...postponed].map(({ code }) => code);
}

describe('the review of a move', () => {
  it('lets three FEs move to machines of their own', () => {
    expect(
      leftOver(yaml(three), onNewMachines([...only('fe', fresh), ...only('be', three)])),
    ).toEqual([]);
  });

  it.each(['query_port', 'http_port', 'edit_log_port'])(
    'refuses another %s, also if all FEs move',
    port => {
      const moved = onNewMachines([...only('fe', fresh), ...only('be', three)]);
      expect(leftOver(yaml(three), `${moved}defaults: { ports: { ${port}: 19999 } }\n`)).toEqual([
        'E_FE_PORT_MOVED',
      ]);
    },
  );

  it("lets the only FE's machine be replaced once the pause is allowed", () => {
    const backends = only('be', ['192.168.1.31', '192.168.1.32', '192.168.1.33']);
    const base = yaml([...only('fe', ['192.168.1.10']), ...backends]);
    const head = onNewMachines([...only('fe', ['192.168.1.20']), ...backends]);
    expect([leftOver(base, head), leftOver(base, `${head}allow_outage: true\n`)]).toEqual([
      ['E_OUTAGE'],
      [],
    ]);
  });

  it('refuses to replace all addresses, and shows the hosts of the first of two commits that do it', () => {
    const review = reviewChange(sides(yaml(three), onNewMachines(fresh)));
    expect(review.problems.map(({ code }) => code)).toEqual(['E_FOUNDING_REFUSED']);
    const screen = renderReviewSummaryScreen(review, 'never', 'main');
    expect(screen).toMatchSnapshot();
    const first = onNewMachines(review.problems[0]?.hint.match(/192[\d.]+\d/g) ?? []);
    expect([leftOver(yaml(three), first), leftOver(first, onNewMachines(fresh))]).toEqual([[], []]);
  });
});
