import { readFileSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { localFileProblem } from '#deploy/cli/command.ts';

function thrown(work: () => unknown): unknown {
  try {
    work();
  } catch (error) {
    return error;
  }
  throw new Error('it did not fail');
}

describe('the message for a local file error', () => {
  it('names the path and the reason', () => {
    expect(
      localFileProblem(thrown(() => readFileSync('/nowhere/cluster.yaml')))?.message,
    ).toMatchSnapshot();
    expect(localFileProblem(thrown(() => writeFileSync('/', 'x')))?.message).toMatchSnapshot();
    const loop = Object.assign(new Error('x'), { code: 'ELOOP', path: '/a', syscall: 'open' });
    expect(localFileProblem(loop)?.message).toMatchSnapshot();
  });

  it('is not produced for other errors, such as a TypeError', () => {
    expect(localFileProblem(new TypeError('x is not a function'))).toBe(null);
    expect(localFileProblem('text')).toBe(null);
  });
});
