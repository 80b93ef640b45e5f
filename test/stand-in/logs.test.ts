import { afterEach, beforeEach, expect, it } from 'vitest';
import { type Machine, openSite, type Running, type Site, until } from './machine.ts';

let site: Site;
let one: Machine;
let block = 165;
beforeEach(async () => {
  site = await openSite(block++, '3.5.12', { TZ: 'UTC' });
  one = site.machine(1);
});
afterEach(() => site.close());

async function started(release: string): Promise<Running> {
  await one.install(release);
  const fe = one.startFe();
  await until(
    'it is ready',
    async () => (await one.isReady()) && fe.output.includes('FE started successfully'),
  );
  return fe;
}

it('the log of a simulated FE begins with about a hundred lines of XML, then has startup lines and no error', async () => {
  const lines = (await started('3.5.12')).output.split('\n');
  const xml = lines.filter(line => /^\s*<.*>\s*$/.test(line));
  expect(xml.length).toBeGreaterThan(90);
  expect(xml.length).toBeLessThan(130);
  const line =
    /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d{3}Z (?:INFO|WARN) \([^)]+\) \[([\w.]+)\(\):\d+\] \S/;
  const places = lines.flatMap(text => line.exec(text)?.[1] ?? []);
  expect(places[0]).toBe('StarRocksFE.start');
  expect(places).toContain('NodeMgr.getClusterIdAndRoleOnStartup');
  expect(lines.filter(text => /\b(?:ERROR|FATAL)\b/.test(text) && !/^\s*</.test(text))).toEqual([]);
});

it.each([
  ['only to the console with --logconsole', [], [true, false, false]],
  ['only to files without it', ['--to-file'], [false, true, true]],
])('a simulated BE logs %s', async (_, args, expected) => {
  const be = one.start('be', args);
  await until('it is up', async () =>
    `${be.output}${one.has('be/log/be.INFO') ? one.read('be/log/be.INFO') : ''}`.includes(
      'BE started successfully',
    ),
  );
  expect([be.output !== '', one.has('be/log/be.INFO'), one.has('be/log/be.out')]).toEqual(expected);
});

it('a simulated FE shows a new password in the audit log from 4.0 on, and masks it in earlier releases', async () => {
  const seen: (string | undefined)[] = [];
  for (const release of ['3.5.12', '4.0.16']) {
    const fe = await started(release);
    await one.sql("SET PASSWORD = PASSWORD('it is secret')");
    await until('the statement is in the log', () => fe.output.includes('|Stmt=SET PASSWORD'));
    seen.push(/\|Stmt=([^|]*)/.exec(fe.output.slice(fe.output.indexOf('|Stmt=SET PASSWORD')))?.[1]);
    await one.kill('fe');
    one.aside('fe', 'meta');
  }
  expect(seen).toEqual([
    "SET PASSWORD = PASSWORD('***')",
    "SET PASSWORD = PASSWORD('it is secret')",
  ]);
});

it('a simulated FE accepts SET PASSWORD with a hash, so the plain password never reaches the log', async () => {
  const fe = await started('4.1.8');
  await one.sql("SET PASSWORD = '*6BB4837EB74329105EE4568DDA7DC67ED2CA2AD9'");
  expect(await one.sql('SELECT 1', { password: '123456' })).toEqual([{ '1': '1' }]);
  await until('the statement is in the log', () => fe.output.includes('|Stmt=SET PASSWORD'));
  expect(fe.output).not.toContain('123456');
});
