import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { VERB_DESCRIPTIONS, type Verb } from '../../base/verbs.ts';
import { passwordVariableOf } from '../../planner/world/accounts/observed-accounts.ts';

/** Whether this verb plans a whole deploy, and so compares the accounts. */
export function comparesAccounts(verb: Verb): boolean {
  const { appliesWholeClusterYaml, isPreview, examinesCluster } = VERB_DESCRIPTIONS[verb];
  return appliesWholeClusterYaml === true || isPreview === true || examinesCluster === true;
}

/** Returns the variables that hold the passwords of `accounts.users`. */
export const accountVariablesOf = ({ accounts }: ClusterJson): string[] => [
  ...new Set(accounts?.users.flatMap(({ login }) => passwordVariableOf(login) ?? [])),
];
