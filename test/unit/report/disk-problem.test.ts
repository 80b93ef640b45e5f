import { readFileSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { diskProblem } from '#deploy/report/disk-problem.ts';

function thrown(work: () => unknown): unknown {
  try {
    work();
  } catch (error) {
    return error;
  }
  throw new Error('it did not fail');
}

describe('what the own disk refuses', () => {
  it('is told by the path and the reason', () => {
    expect(diskProblem(thrown(() => readFileSync('/nowhere/cluster.yaml')))?.message).toMatchSnapshot();
    expect(diskProblem(thrown(() => writeFileSync('/', 'x')))?.message).toMatchSnapshot();
    const loop = Object.assign(new Error('x'), { code: 'ELOOP', path: '/a', syscall: 'open' });
    expect(diskProblem(loop)?.message).toMatchSnapshot();
  });

  it('is not made of a defect of ours', () => {
    expect(diskProblem(new TypeError('x is not a function'))).toBe(null);
    expect(diskProblem('text')).toBe(null);
  });
});
