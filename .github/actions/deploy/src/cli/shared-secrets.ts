/** A shell has one set of variables for all clusters, so the secrets of production may be there when staging is deployed. */

import { join, resolve } from 'node:path';
import {
  DEFAULT_PASSWORD_VARIABLE,
  ROOT_PASSWORD_VARIABLE,
} from '#compiler/base/password-variables.ts';
import { readTextIfExists } from '#compiler/command/compiled-folder.ts';
import { findClusters, repositoryRootOf } from '#compiler/command/find-clusters.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { readClusterJson } from '#compiler/contract/read-cluster-json.ts';
import { isSecretGiven } from '../base/secret-sources.ts';
import { VERB_DESCRIPTIONS, type Verb } from '../base/verbs.ts';
import { newPasswordEnvName, withLoginOf } from '../features/password/change-password.ts';
import { ownVariableName, secretVariablesOf, variableInUse } from '../remote/repository/secrets.ts';
import type { RunReport } from '../report/run-report.ts';
import { wrapText } from '../report/terminal-text.ts';
import { askYesNo } from './ask.ts';
import { passwordOwnerOf } from './ask-password.ts';
import { printNotice } from './output.ts';

interface ClusterChoice {
  readonly generated: string;
  readonly newPasswordEnv?: string;
  readonly root?: boolean;
}

interface SharedSecrets {
  readonly cluster: string;
  /** The variables that this run reads, and that may have been set for another cluster. */
  readonly variables: readonly string[];
  /** The variable among them with the password that this verb may set; null if that password has a variable of its own. */
  readonly passwordVariable: string | null;
}

const readCompiled = (generated: string): ClusterJson | null =>
  readClusterJson(readTextIfExists(join(generated, 'cluster.json')) ?? '').cluster;

/** Returns null in a repository with one cluster, and if every secret of this run is the cluster's own. */
function findSharedSecrets(mode: Verb, choice: ClusterChoice): SharedSecrets | null {
  const { generated, newPasswordEnv } = choice;
  const otherClusters = findClusters(repositoryRootOf(generated)).filter(
    location => resolve(location.generatedFolder) !== resolve(generated),
  );
  const compiled = otherClusters.length === 0 ? null : readCompiled(generated);
  if (compiled === null) return null;
  const cluster = withLoginOf(passwordOwnerOf(choice), compiled);

  const variablesOfOthers = otherClusters
    .flatMap(({ generatedFolder }) => readCompiled(generatedFolder) ?? [])
    .flatMap(secretVariablesOf);
  const sharedNames = new Set(
    [DEFAULT_PASSWORD_VARIABLE, ROOT_PASSWORD_VARIABLE, ...variablesOfOthers].flatMap(name => [
      name,
      newPasswordEnvName(name),
    ]),
  );

  const { password_env: currentPassword } = cluster;
  const setsPassword = currentPassword !== null && VERB_DESCRIPTIONS[mode].setsPassword;
  const newPassword = setsPassword ? (newPasswordEnv ?? newPasswordEnvName(currentPassword)) : null;

  const isReadFromSharedName = (name: string): boolean =>
    sharedNames.has(name) &&
    isSecretGiven(name, process.env) &&
    variableInUse(name, cluster, process.env) === name;
  const variablesOfRun = [
    // No cluster stores the webhook, and clusters often share it.
    ...secretVariablesOf(cluster).filter(name => name !== cluster.notify_env),
    ...(newPassword === null ? [] : [newPassword]),
  ];
  const variables = variablesOfRun.filter(isReadFromSharedName);
  const passwordVariable =
    variables.find(name => name === (newPassword ?? currentPassword)) ?? null;
  return variables.length === 0 ? null : { cluster: cluster.cluster, variables, passwordVariable };
}

/** Names the shared variables before a run that may store their values in the cluster. It asks nothing, so scripts go on. */
export function nameSharedSecrets(mode: Verb, choice: ClusterChoice): void {
  const { kind, appliesWholeClusterYaml, setsPassword } = VERB_DESCRIPTIONS[mode];
  const shared = kind === 'change' ? findSharedSecrets(mode, choice) : null;
  if (shared === null) return;

  const { cluster, variables, passwordVariable } = shared;
  const maySet = passwordVariable !== null && (appliesWholeClusterYaml || setsPassword);
  printNotice(
    [
      `${cluster} uses ${variables.join(', ')}, which the clusters of this repository share.`,
      ...(maySet ? [`If this run sets a password, it sets the one in ${passwordVariable}.`] : []),
      `For this cluster alone, set ${variables.map(name => ownVariableName(name, cluster)).join(', ')}.`,
    ].join(' '),
  );
}

/** Asks before a plan sets a password from a shared variable. @returns false if the person says no */
export async function confirmSharedPassword(
  plan: RunReport,
  choice: ClusterChoice,
): Promise<boolean> {
  const setsPassword =
    VERB_DESCRIPTIONS[plan.mode].setsPassword ||
    plan.waves.some(({ steps }) =>
      steps.some(({ action }) => action === 'password' || action === 'user'),
    );
  const variable = setsPassword ? findSharedSecrets(plan.mode, choice)?.passwordVariable : null;
  if (!variable) return true;

  const question = `${plan.cluster} is about to get the password in ${variable}, which may be that of another cluster. Use it?`;
  if (await askYesNo(wrapText(question, 0).join('\n'))) return true;

  printNotice(
    `Set ${ownVariableName(variable, plan.cluster)}, or unset ${variable} to be asked for the password.`,
  );
  return false;
}
