export const median = (sorted: readonly number[]): number =>
  sorted[Math.floor(sorted.length / 2)] ?? Number.NaN;

/** Numbers the rounds of a slow benchmark from 1 on. `BENCH_ROUNDS` replaces their usual count. */
export const rounds = (usual: number): number[] =>
  Array.from({ length: Number(process.env['BENCH_ROUNDS'] ?? usual) }, (_, at) => at + 1);
