import { expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';
import { renderForTerminal } from '#compiler/diagnostics/render.ts';
import { readOurWorkflows, secretGapsOf } from '#deploy/features/install/workflow-secrets.ts';

const CLUSTER = `cluster: shop
starrocks: { version: 4.1.8 }
master_host: 10.0.0.1
hosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]
`;
const compiled = (lines: string) =>
  compile({ file: 'cluster.yaml', previous: null, text: CLUSTER + lines });

it('`notify` changes no file of a machine, and no digest', () => {
  const { files: before } = compiled('');
  const { files, clusterJson } = compiled('notify: TEAM_WEBHOOK\n');

  const changed = [...(files ?? [])].filter(([path, { text }]) => before?.get(path)?.text !== text);
  expect(changed.map(([path]) => path).toSorted()).toEqual(['README.md', 'cluster.json']);
  expect(clusterJson?.notify_env).toBe('TEAM_WEBHOOK');
  expect(before?.get('cluster.json')?.text).not.toContain('notify');
});

it.each([
  'notify: ADDRESS',
  'notify: [ADDRESS]',
  'notify: { slack: "ADDRESS" }',
  'notify:\n  slack: ADDRESS',
  'notify: "ADDRESS',
  'defaults: { notify: "ADDRESS" }',
])('%j is refused, and no message repeats the address', lines => {
  const text = `${lines.replace('ADDRESS', 'https://chat.example/services/T1/B2/sesame')}\n`;
  const { files, diagnostics } = compiled(text);

  expect(files).toBeNull();
  expect(
    JSON.stringify(diagnostics) + renderForTerminal(diagnostics, CLUSTER + text, 'never'),
  ).not.toContain('sesame');
});

it('each workflow that changes or watches the cluster must pass the variable', () => {
  const { clusterJson } = compiled('notify: TEAM_WEBHOOK\n');
  const gaps = clusterJson === null ? [] : secretGapsOf(clusterJson, readOurWorkflows('.'));
  expect(
    gaps.map(({ path, job, missing }) => `${path} ${job} ${Object.keys(missing)}`),
  ).toMatchSnapshot();
});
