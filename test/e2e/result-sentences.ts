/**
 * The sentences with which a command reports a healthy cluster. Many stories expect them on the way to their own subject,
 * so a new wording changes only this file. It imports nothing from the program, whose words it judges.
 */

/** A part of every result that finds no difference from cluster.yaml. */
export const AS_DECLARED = 'is as declared';

export const allNodesRun = (frontends: number, backends = frontends): string =>
  `All ${frontends} FEs and ${backends} BEs run.`;

/** The end of a deploy's result, if each of so many machines has an FE and a BE. */
export const asDeclaredOn = (machines: number): string =>
  `${AS_DECLARED}. ${allNodesRun(machines)}`;

/** The result of a deploy that has changed some hosts, each of which has an FE and a BE. */
export const deployedOn = (cluster: string, changedHosts: number, allHosts: number): string =>
  `${cluster} changed on ${changedHosts} of ${allHosts} hosts and ${asDeclaredOn(allHosts)}`;
