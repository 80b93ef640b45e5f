/** The compiler on a text, without a previous compile. */
import { expect } from 'vitest';
import { parse } from 'yaml';
import { compile } from '#compiler/compile.ts';
import type { Cluster } from '#compiler/model/cluster.ts';
import { type ClusterYamlReadResult, readCluster } from '#compiler/read.ts';

export const read = (text: string | Uint8Array, previous?: unknown): ClusterYamlReadResult =>
  readCluster({ file: 'cluster.yaml', text, previous });

/** @throws if the file has an error */
export function clusterOf(text: string | Uint8Array): Cluster {
  const { cluster, diagnostics } = read(text);
  if (cluster === null) throw new Error(JSON.stringify(diagnostics));
  return cluster;
}

/** @throws if the file has an error */
export function compiled(text: string) {
  const { files, clusterJson, diagnostics } = compile({
    file: 'cluster.yaml',
    text,
    previous: null,
  });
  if (files === null || clusterJson === null) throw new Error(JSON.stringify(diagnostics));
  const texts = new Map([...files].map(([path, file]) => [path, file.text]));
  const fileOf = (address: string, path: string): string =>
    texts.get(`hosts/${address}/${path}`) ?? '';
  const servicesOf = (address: string) => parse(fileOf(address, 'docker-compose.yml')).services;
  return { clusterJson, diagnostics, texts, fileOf, servicesOf };
}

/** The same for a file about which nothing may be said. */
export function compiledQuietly(text: string): ReturnType<typeof compiled> {
  const result = compiled(text);
  expect(result.diagnostics).toEqual([]);
  return result;
}

/** What a file means, in a form that is equal for all files that mean the same. */
export function meaningOf(text: string) {
  const { cluster, diagnostics, spellingFixes } = read(text);
  return {
    cluster,
    taken: spellingFixes,
    errors: diagnostics.filter(({ severity }) => severity === 'error'),
  };
}
