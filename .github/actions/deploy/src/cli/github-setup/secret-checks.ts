/** Whether GitHub has the secrets of a cluster, and whether the workflows pass them on. */
import { join } from 'node:path';
import { spellCommand } from '#compiler/base/command-text.ts';
import { writeFileAtomically } from '#compiler/command/command-io.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { lineFix, type MachineCheck } from '../../diagnose/machine-checks.ts';
import type { TextsByPath } from '../../features/install/release.ts';
import {
  gitHubSecretsOf,
  readOurWorkflows,
  secretGapsOf,
  withSecretsOfCluster,
} from '../../features/install/workflow-secrets.ts';
import type { GitHub } from '../../remote/github/client.ts';
import { HERE } from '../../report/doctor-report.ts';
import { CLOSE_SECRET_GAPS, secretGapsClause } from '../../report/secret-gaps.ts';
import { deployKeyCommand, secretCommand } from './commands.ts';
import { checkSetting } from './setting-check.ts';

/** A cluster, and the workflows of its checkout. */
export interface ClusterWithWorkflows {
  /** null if it does not compile. */
  readonly cluster: ClusterJson | null;
  readonly workflows: TextsByPath;
}

/** Returns [] if the workflows pass every secret. It needs no token. @throws DeployError E_INPUT */
export function checkPassedSecrets({ cluster, workflows }: ClusterWithWorkflows): MachineCheck[] {
  const gaps = cluster === null ? [] : secretGapsOf(cluster, workflows);
  if (gaps.length === 0) return [];

  const seen = `${secretGapsClause(gaps)}. Add the lines, and commit them to main`;
  return [
    {
      host: HERE,
      check: 'workflows',
      level: 'fail',
      seen,
      fix: lineFix(spellCommand(CLOSE_SECRET_GAPS)),
    },
  ];
}

/** Adds the missing lines to the workflows of a checkout. @returns the changed paths @throws DeployError E_INPUT */
export function passSecretsInWorkflows(top: string, cluster: ClusterJson): string[] {
  const changed = [...readOurWorkflows(top)].flatMap(([path, text]) => {
    const edited = withSecretsOfCluster(path, text, cluster);
    return edited === text ? [] : { path, edited };
  });

  for (const { path, edited } of changed) writeFileAtomically(join(top, path), edited);
  return changed.map(({ path }) => path);
}

/** The key comes last: with it, the next merge deploys. @param environment null if the plan has none */
export function checkStoredSecrets(
  github: GitHub,
  environment: string | null,
  { cluster, workflows }: ClusterWithWorkflows,
): Promise<MachineCheck[]> {
  const names = gitHubSecretsOf(cluster, workflows);
  const path = environment === null ? 'actions' : `environments/${environment}`;
  const place = environment === null ? 'the repository' : `the environment ${environment}`;
  const listing = github.find<{ readonly secrets: readonly { readonly name: string }[] }>(
    `${path}/secrets?per_page=100`,
  );

  const checkSecret = (name: string, command: string) =>
    checkSetting(`secret ${name}`, lineFix(command), async () => {
      const isStored = (await listing)?.secrets.some(secret => secret.name === name.toUpperCase());
      return isStored ? ['ok', 'is there'] : ['fail', `is not in ${place}`];
    });

  return Promise.all([
    ...names.map(name => checkSecret(name, secretCommand(name, environment))),
    checkSecret('SSH_PRIVATE_KEY', deployKeyCommand(environment, cluster)),
  ]);
}
