import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

const STORIES = 'test/e2e';

it('no two stories name the same loopback network, because they may run at the same time', () => {
  const networks = readdirSync(STORIES)
    .filter(name => name.endsWith('.sandbox.test.ts'))
    .flatMap(name => [
      ...new Set(
        readFileSync(`${STORIES}/${name}`, 'utf8').match(/(?<=')127\.0\.[1-9]\d*(?=\.?')/g),
      ),
    ]);
  expect(networks.length).toBeGreaterThan(1);
  expect(networks.filter((network, at) => networks.indexOf(network) !== at)).toEqual([]);
});
