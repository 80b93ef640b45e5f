import { describe, expect, it } from 'vitest';
import { reviewChange } from '#deploy/planner/review/review.ts';
import { sides, three, yaml } from './sides.ts';

const file = (starrocks: string, more = '', hosts = three): string =>
  yaml(hosts, more).replace('version: 3.3.18', starrocks);
const canary = (version: string, release: string, host = '192.168.1.12'): string =>
  `version: ${version}, canary: { version: ${release}, hosts: [${host}] }`;

const CANARY = canary('4.1.7', '4.1.8');
const ONE_BE = 'restarts 1 BE on 192.168.1.12';
const PROMOTES = 'promotes the canary: upgrades StarRocks from 4.1.7 to 4.1.8';
const FOURTH = [...three, '{ address: 192.168.1.13, fe: none }'];
const ownImages = (release: string): string =>
  `images: { fe: "reg:5000/fe:${release}-own", be: "reg:5000/be:${release}-own" }\n`;

describe('the pull request of a canary', () => {
  it.each([
    [
      'its start',
      file('version: 4.1.7'),
      file(CANARY),
      `starts a canary of StarRocks 4.1.8 on 192.168.1.12; ${ONE_BE}`,
    ],
    [
      'its way back',
      file(CANARY),
      file('version: 4.1.7'),
      `takes back the canary of StarRocks 4.1.8 on 192.168.1.12; ${ONE_BE}`,
    ],
    [
      'its promotion',
      file(CANARY),
      file('version: 4.1.8'),
      `${PROMOTES}; restarts 3 FEs and 2 BEs`,
    ],
    [
      'a promotion that keeps the key',
      file(CANARY),
      file(canary('4.1.8', '4.1.8')),
      `${PROMOTES}; restarts 3 FEs and 2 BEs`,
    ],
    [
      'a promotion with own images',
      file(CANARY, ownImages('4.1.7')),
      file('version: 4.1.8', ownImages('4.1.8')),
      `${PROMOTES}; restarts 3 FEs and 2 BEs`,
    ],
    [
      'a start with own images',
      file('version: 4.1.7', ownImages('4.1.7')),
      file(CANARY, ownImages('4.1.7')),
      `starts a canary of StarRocks 4.1.8 on 192.168.1.12; ${ONE_BE}`,
    ],
    [
      'the deletion of the key afterwards',
      file(canary('4.1.8', '4.1.8')),
      file('version: 4.1.8'),
      'changes nothing on any machine',
    ],
    [
      'a promotion with the next canary',
      file(CANARY),
      file(canary('4.1.8', '4.1.9')),
      `${PROMOTES}; starts a canary of StarRocks 4.1.9 on 192.168.1.12; restarts 3 FEs and 3 BEs`,
    ],
    [
      'its move to another machine',
      file(CANARY),
      file(canary('4.1.7', '4.1.8', '192.168.1.11')),
      'takes back the canary of StarRocks 4.1.8 on 192.168.1.12; starts a canary of StarRocks 4.1.8 on 192.168.1.11; restarts 2 BEs',
    ],
    [
      'a rollback of the other nodes',
      file(CANARY),
      file(canary('4.1.6', '4.1.8')),
      'downgrades StarRocks from 4.1.7 to 4.1.6; restarts 3 FEs and 2 BEs',
    ],
    [
      'a setting beside it',
      file(CANARY),
      file(CANARY, 'defaults: { be_conf: { streaming_load_max_mb: 10240 } }\n'),
      'sets streaming_load_max_mb = 10240 live on 3 BEs; restarts no node',
    ],
    [
      'a new machine beside it',
      file(CANARY),
      file(CANARY, '', FOURTH),
      'adds 192.168.1.13 as BE; restarts no node',
    ],
    [
      'a new machine as the canary',
      file('version: 4.1.7'),
      file(canary('4.1.7', '4.1.8', '192.168.1.13'), '', FOURTH),
      'starts a canary of StarRocks 4.1.8 on 192.168.1.13; adds 192.168.1.13 as BE; restarts no node',
    ],
    [
      'the removal of its machine',
      file(canary('4.1.7', '4.1.8', '192.168.1.13'), '', FOURTH),
      file('version: 4.1.7'),
      'removes 192.168.1.13; restarts no node',
    ],
  ])('names %s', (_, base, head, headline) => {
    expect(reviewChange(sides(base, head)).headline).toBe(headline);
  });
});
