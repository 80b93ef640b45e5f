/** A secret is outdated if an earlier run has replaced the value that this run finds in its environment. */
import { adviceForGitHub } from '#compiler/base/command-text.ts';
import { joinWithAnd } from '#compiler/base/message-text.ts';
import {
  type Advice,
  anyOf,
  byHand,
  command,
  type RemedyPlace,
  RUN_AGAIN,
  way,
} from '#compiler/base/way-out.ts';
import type { StorageVolume } from '../nodes/status-rows.ts';

/** Returns each environment variable that holds a key of a bucket once, from that bucket's `secrets` in cluster.yaml. */
export const bucketKeyVariables = (
  variablesByProperty: Readonly<Record<string, string>> = {},
): string[] => [...new Set(Object.values(variablesByProperty))];

/** New properties wait for current keys, because no run can test them with the keys that the volume keeps. */
export const isHeldByOutdatedKeys = (volume: StorageVolume | null | undefined): boolean =>
  volume?.keys_of_run === 'outdated' && !volume.is_up_to_date;

export const describeOutdatedSecrets = (variables: readonly string[]): string =>
  variables.length === 1
    ? `${variables[0]} is outdated: it holds a replaced secret, so the cluster keeps its newer one.`
    : `${joinWithAnd(variables)} are outdated: they hold replaced secrets, so the cluster keeps its newer ones.`;

/** @param verb the command that gives the cluster this kind of secret */
export const adviceForOutdatedSecrets = (
  verb: 'deploy' | 'restart' | 'start' | 'backup',
  scope: RemedyPlace = {},
): Advice =>
  anyOf(
    way`${byHand('other', adviceForGitHub('Update your shell or the GitHub secret', 'Update the variable of this job'))} before you ${RUN_AGAIN}.`,
    way`To go back on purpose, run ${command(verb, scope, { 'revert-secrets': '' })}.`,
  );
