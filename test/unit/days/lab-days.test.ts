import { beforeAll, describe, expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';
import { drawLabDays, type LabDay } from '../../days/lab-days.ts';
import { LabRepository } from '../../days/lab-repository.ts';
import { clusterYaml } from '../../e2e/cluster-yaml.ts';

const hosts = Array.from({ length: 8 }, (_, at) => `10.213.1.${11 + at}`).map(address => ({
  address,
  entry: { address },
}));

function errorsOf(repository: LabRepository): string[] {
  const text = clusterYaml({ hosts }, repository.clusterOptions);
  const { diagnostics } = compile({ file: 'cluster.yaml', text, previous: null });
  return diagnostics.flatMap(({ severity, message }) => (severity === 'error' ? message : []));
}

describe('the days for real machines', () => {
  let days: readonly LabDay[];

  beforeAll(async () => {
    days = await drawLabDays(1, 14, 'patch');
  });

  it('keep their numbers when more of them are drawn', async () => {
    expect(await drawLabDays(1, 2, 'patch')).toEqual(days.slice(0, 2));
  });

  it('begin with every past, and with one to five machines', () => {
    const sizes = days.map(day => day.hosts.length);
    expect([Math.min(...sizes), Math.max(...sizes)]).toEqual([1, 5]);
    expect(new Set(days.map(({ past }) => past))).toEqual(
      new Set(['bootstrapped', 'grown', 'adopted', 'deployed by 0.6.0']),
    );
  });

  it('each change cluster.yaml, which compiles before and after the change', async () => {
    // Seed 3 draws a day that changes the release twice, and one that removes the only BE.
    for (const day of [...days, ...(await drawLabDays(3, 20, 'patch'))]) {
      const repository = new LabRepository(day, hosts, ['4.1.7', '4.1.8']);
      const before = { options: repository.clusterOptions, errors: errorsOf(repository) };
      repository.changeAgain();
      expect([...before.errors, ...errorsOf(repository)], JSON.stringify(day)).toEqual([]);
      expect(repository.clusterOptions).not.toEqual(before.options);
    }
  });
});
