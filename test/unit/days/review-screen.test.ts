import { expect, it } from 'vitest';
import { codesAfterBase, possibleLeadersThatRestart } from '../../days/review-screen.ts';

it('leaves out the codes of a review only if they are about an earlier commit', () => {
  const outage = '! No quorum remains. E_OUTAGE\n';
  expect(codesAfterBase(`${outage}✗ No FE. E_FOUNDING_REFUSED`)).toEqual([
    'E_OUTAGE',
    'E_FOUNDING_REFUSED',
  ]);
  expect(codesAfterBase(`${outage}! If the base commit is deployed: E_FOUNDING_REFUSED`)).toEqual([
    'E_FOUNDING_REFUSED',
  ]);
});

it('takes only the FE whose restart is announced', () => {
  const screen =
    '! The FE on 10.0.0.1 leaves.\n! If the FE on 10.0.0.2 is the leader, it must\n  restart too.';
  expect(possibleLeadersThatRestart(screen)).toEqual(['10.0.0.2 starrocks-fe']);
});
