import { dirname, resolve } from 'node:path';
import { $ } from 'zx/core';
import { patchAdvice } from '#compiler/releases/advice.ts';
import type { CheckLevel } from '../conditions/condition.ts';
import type { MachineCheck } from '../diagnose/checks.ts';
import { untrustedHostNames } from '../diagnose/host-keys.ts';
import { DeployError } from '../error.ts';
import { HERE } from '../report/checks-text.ts';
import { readDesiredState } from '../repository/desired.ts';
import { assertGeneratedIsFresh } from '../repository/freshness.ts';
import { readKnownHosts } from '../repository/known-hosts-file.ts';
import { secretValue } from '../repository/secret-value.ts';
import { describeKeys } from '../ssh/credentials.ts';
import { ROOT_USER } from '../world/place.ts';
import { loadUserKeys } from './own-keys.ts';
import type { TerminalOptions } from './terminal-options.ts';

const localCheck = (check: string, level: CheckLevel, seen: string, mend: string): MachineCheck => ({
  host: HERE,
  check,
  level,
  seen,
  mend: level === 'ok' ? '' : mend,
});

const COMPILES = 'cluster.yaml compiles to generated/';
const KEY = 'private key';
/** If one of these checks fails, no machine can be reached. */
export const BLOCKING_CHECKS: ReadonlySet<string> = new Set([COMPILES, KEY]);

/** Runs the checks that need no machine. */
export async function checkCheckout(options: TerminalOptions): Promise<MachineCheck[]> {
  const found: MachineCheck[] = [];
  const trial = async (check: string, work: () => Promise<string>): Promise<void> => {
    try {
      found.push(localCheck(check, 'ok', await work(), ''));
    } catch (error) {
      if (!(error instanceof DeployError)) throw error;
      found.push(localCheck(check, 'fail', error.problem.message, error.problem.hint));
    }
  };
  await trial(COMPILES, async () => {
    await assertGeneratedIsFresh(options.cluster, options.generated);
    return 'fresh';
  });
  if (found[0]?.level !== 'ok') return found;
  const { cluster } = await readDesiredState(options.generated);
  await trial(KEY, async () => {
    const keys = describeKeys(await loadUserKeys(options.identity));
    return `${keys} can be used`;
  });
  if (cluster.password_env !== null) {
    const there = secretValue(process.env[cluster.password_env]) !== '';
    found.push(
      localCheck(
        `password of ${cluster.user ?? ROOT_USER}`,
        there ? 'ok' : 'fail',
        `${cluster.password_env} is ${there ? '' : 'not '}set`,
        `export ${cluster.password_env}=…   # in the workflow: the secret STARROCKS_PASSWORD`,
      ),
    );
  }
  const pins = await readKnownHosts(options.knownHosts);
  const missing = untrustedHostNames(cluster, pins);
  found.push(
    localCheck(
      'host keys',
      missing.length === 0 ? 'ok' : 'fail',
      missing.length === 0 ? 'every machine has one' : `unknown for ${missing.join(', ')}, checked after that`,
      'npm run trust',
    ),
  );
  const advice = patchAdvice(cluster.version);
  found.push(
    localCheck(
      'StarRocks release',
      advice.length === 0 ? 'ok' : 'warn',
      advice.join(' ') || cluster.version,
      'Write it as `starrocks.version`, and deploy.',
    ),
  );
  found.push(await checkCommitted(options));
  return found;
}

/** Checks for uncommitted files, which a deploy of main would not see. */
async function checkCommitted({ cluster, generated, knownHosts }: TerminalOptions): Promise<MachineCheck> {
  const files = [cluster, generated, knownHosts].map(file => resolve(file));
  const git = $({ cwd: dirname(resolve(cluster)), nothrow: true, quiet: true });
  const status = await git`git status --porcelain -- ${files}`;
  if (status.exitCode !== 0)
    return localCheck('git', 'warn', 'this is no git repository', 'git init && git add . && git commit');
  const open = status.stdout
    .trim()
    .split('\n')
    .filter(line => line !== '').length;
  return localCheck(
    'all is committed',
    open === 0 ? 'ok' : 'warn',
    open === 0 ? 'yes' : `${open} files are not`,
    `git add ${cluster} ${generated} ${knownHosts} && git commit`,
  );
}
