import { execFile } from 'node:child_process';
import { appendFileSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { gzipSync } from 'node:zlib';
import { bundle } from '../../.github/actions/deploy/build.ts';
import { Project } from '../e2e/project.ts';
import { Sandbox } from '../sandbox/sandbox.ts';

const LOG_BYTES = 2e9;
const LIMIT_MB = 300;
const ROTATED_FILES = 3;

/** About 1 MB of an audit log. One statement in a hundred has a key. */
function auditLines(): string {
  const time = new Date().toISOString().replace('T', ' ');
  const statement = (at: number): string =>
    at % 100 === 0
      ? `SELECT * FROM FILES("path" = "s3://b/${at}", "aws.s3.secret_key" = "key")`
      : `SELECT ${'o_totalprice, '.repeat(25)}o_comment FROM orders WHERE o_orderkey = ${at}`;
  return Array.from(
    { length: 2000 },
    (_, at) =>
      `${time} [query] |Client=10.0.0.9:${at}|User=bi|State=EOF|Time=${at}|Stmt=${statement(at)}|Digest=\n`,
  ).join('');
}

/**
 * The memory of `logs --out` for 2 GB of rotated audit logs on three machines, beside that for a new cluster. Needs Linux.
 * @throws Error if it takes `LIMIT_MB` or more, or if lines are missing
 */
export async function* supportLogs(): AsyncGenerator<string> {
  const sandbox = await Sandbox.start({ hosts: 3, version: '4.1.8' });
  const project = new Project(sandbox.privateKey);
  const peakMb = async (): Promise<number> => {
    const node = ['--require', resolve('test/bench/bookkeeper/print-peak.cjs'), 'index.cjs'];
    const words = [
      ...node,
      'logs',
      '--since',
      '1d',
      '--out',
      'support',
      '--identity',
      project.keepKey(),
    ];
    const { stderr } = await promisify(execFile)(process.execPath, words, { cwd: project.folder });
    return Math.ceil((Number(/VmHWM:\s*(\d+)/.exec(stderr)?.[1]) * 1024) / 1e6);
  };
  try {
    await bundle(project.folder);
    project.compile(sandbox.clusterYaml());
    const { problems } = await project.run('deploy');
    if (problems.length > 0) throw new Error(`The deploy failed: ${problems[0]?.message}`);
    yield `a new cluster: at most ${await peakMb()} MB of memory`;
    const lines = auditLines();
    const packed = gzipSync(lines);
    for (let block = 0; block * lines.length * sandbox.hosts.length < LOG_BYTES; block += 1)
      for (const { deployDir } of sandbox.hosts)
        appendFileSync(
          join(deployDir, `log/fe/fe.audit.log.20260101-${1 + (block % ROTATED_FILES)}.gz`),
          packed,
        );
    const peak = await peakMb();
    const bytes = sandbox.hosts
      .map(
        ({ address }) =>
          statSync(join(project.folder, 'support', address, 'starrocks-fe/fe.audit.log')).size,
      )
      .reduce((sum, size) => sum + size);
    yield `${(bytes / 1e9).toFixed(2)} GB of logs: at most ${peak} MB of memory`;
    if (!(peak < LIMIT_MB && bytes >= LOG_BYTES))
      throw new Error(`Expected all logs, in less than ${LIMIT_MB} MB.`);
  } finally {
    await sandbox.stop();
    project.remove();
  }
}
