import { expect, it } from 'vitest';
import type { Exchange } from '../contract/answers.ts';
import { partsThatProgramReads } from '../contract/parts-read.ts';

const answer = (columns: string, read = 'Alive=true'): Exchange[] => [
  { question: 'SHOW BACKENDS', whole: columns, columns: columns.split(' '), read },
];
const model = answer('BackendId Alive DataCacheMetrics');

it.each([
  [
    'has more columns, in another order',
    answer('Alive LastAccessTime BackendId Version DataCacheMetrics'),
    true,
  ],
  ['lacks a column that the program does not read', answer('BackendId Alive'), true],
  ['lacks a column that the program reads', answer('Alive DataCacheMetrics'), false],
  ['shows another value', answer('BackendId Alive DataCacheMetrics', 'Alive=1'), false],
])(
  'the check of SQL answers against the simulator, for a StarRocks release that %s, gives compatible = $2',
  (_, real, keeps) => {
    expect(partsThatProgramReads(real, model) === partsThatProgramReads(model, model)).toBe(keeps);
  },
);
