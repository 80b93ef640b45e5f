import { refuseDifferent, takeOver } from '../rules/adopt.ts';
import { awaitBackends, awaitFrontends, awaitRebooted, awaitRegistered, awaitStarted } from '../rules/await.ts';
import { readmitAfterFailure, readmitBackends } from '../rules/blacklist.ts';
import { applyBySql, withinRelease } from '../rules/by-sql.ts';
import { withoutHeldMachines } from '../rules/held-machines.ts';
import {
  addBackends,
  addNodes,
  registerFrontends,
  setMetadataOfDroppedAside,
  setUnusableMetadataAside,
} from '../rules/join.ts';
import {
  awaitLeader,
  awaitLeaderOfStarted,
  awaitLeaderToBalance,
  coldStart,
  found,
  refuseLostMajority,
  setPartialMetadataOfFounderAside,
} from '../rules/leader.ts';
import {
  awaitDrains,
  cancelDrains,
  changeRoles,
  drainBackends,
  leaveDeadBackends,
  removeBackends,
  removeDeadFrontends,
  removeFrontends,
  removeLeftovers,
  replaceLostBackends,
} from '../rules/leave.ts';
import { leaveDrift, refreshFiles, rememberPeers } from '../rules/live.ts';
import { giveUpLostDisks, stopWithoutData } from '../rules/lost-disks.ts';
import { limitMemory } from '../rules/memory.ts';
import { copyData, leaveOldData } from '../rules/move-data.ts';
import { takeNewAddresses } from '../rules/new-address.ts';
import { prepare } from '../rules/prepare.ts';
import {
  endReboots,
  planReboots,
  rebootNext,
  refuseReboot,
  startRebootedBackends,
  startRebootedFrontends,
} from '../rules/reboot.ts';
import { ofSingleMachines, refusals, unsafe } from '../rules/refusals.ts';
import {
  dropUndeclared,
  refuseRenamed,
  registerBackends,
  startBackendsAsTheyAre,
  startFrontendsAsTheyAre,
  stopChosen,
} from '../rules/repair.ts';
import { drainWhatIsInTheWay, restartAgain, restartWhileEnoughVote, rollOut } from '../rules/roll.ts';
import { blockedBy, firstOf, later, type Rule } from '../rules/rule.ts';
import { startBackendsThatAreDown, startFrontendsThatAreDown } from '../rules/start-nodes.ts';
import { awaitProxies, awaitTools, refreshIdle, removeTools, startTools } from '../rules/tools.ts';
import {
  bringBalanceBack,
  bringBalanceBackAtEnd,
  holdBalance,
  makeImage,
  makeImageOfOlder,
  saveSwitches,
} from '../rules/upgrade.ts';
import type { Intent } from '../verbs.ts';
import type { View } from '../world/situation.ts';
import type { Next } from '../world/step.ts';

/**
 * Decides the next thing to do from one observation. It is pure, so a plan can be shown before a run starts, and a
 * killed run is repaired by asking again. The first rule with an answer decides. A deploy postpones what it cannot do
 * now, and goes on. A repair command refuses instead, because it has no other task.
 */
export function next(v: View): Next {
  const { intent } = v.request;
  const held = ofSingleMachines(v);
  const after: readonly Rule[] = held.length === 0 ? ORDERS[intent] : [() => later(held), ...ORDERS[intent]];
  const decision = firstOf(after, withoutHeldMachines(v));
  if (decision === null) return { kind: 'done' };
  const ends = intent === 'converge' && decision.kind === 'blocked' && decision.optional === true;
  return ends ? { kind: 'done', waiting: decision.problems } : decision;
}

const CONVERGE: readonly Rule[] = [
  refuse,
  stopWithoutData,
  prepare,
  // Rules for a cluster without a leader.
  setPartialMetadataOfFounderAside,
  found,
  refuseLostMajority,
  coldStart,
  awaitLeader,
  // Rules that need a leader.
  readmitBackends,
  applyBySql('password'),
  applyBySql('volume'),
  // After the storage volume, because the user gets a database for `--check-writes`.
  applyBySql('user'),
  takeNewAddresses,
  cancelDrains,
  setUnusableMetadataAside,
  setMetadataOfDroppedAside,
  startFrontendsThatAreDown,
  registerFrontends,
  awaitFrontends,
  // A new node needs the memory that others of its machine give up.
  limitMemory,
  addNodes,
  replaceLostBackends,
  giveUpLostDisks,
  startBackendsThatAreDown,
  addBackends,
  awaitBackends,
  leaveOldData,
  removeDeadFrontends,
  withinRelease(applyBySql('set')),
  restartWhileEnoughVote,
  changeRoles,
  removeLeftovers,
  removeFrontends,
  applyBySql('label'),
  leaveDeadBackends,
  makeImage,
  saveSwitches,
  holdBalance,
  // Restarts wait for tablets that the cluster repairs only with these settings.
  makeImageOfOlder,
  bringBalanceBackAtEnd,
  drainWhatIsInTheWay,
  copyData,
  rollOut,
  refreshFiles,
  rememberPeers,
  leaveDrift,
  // A variable may be new in the release that has just been rolled out.
  withinRelease(applyBySql('variables')),
  removeBackends,
  drainBackends,
  // The cluster needs none of these.
  startTools,
  refreshIdle,
  awaitTools,
  removeTools,
  awaitDrains,
];

/** Each repair command does only its own task, and nothing else that a deploy would do. */
const ORDERS: Readonly<Record<Intent, readonly Rule[]>> = {
  converge: CONVERGE,
  restart: [refuseUnsafe, awaitLeader, readmitBackends, awaitStarted, restartAgain],
  register: [
    refuseUnsafe,
    awaitLeader,
    refuseRenamed,
    awaitRegistered,
    registerFrontends,
    takeNewAddresses,
    registerBackends,
  ],
  drop: [refuseUnsafe, awaitLeader, refuseRenamed, dropUndeclared],
  stop: [refuseUnsafe, stopChosen],
  start: [
    refuseUnsafe,
    startFrontendsAsTheyAre,
    awaitLeaderOfStarted,
    startBackendsAsTheyAre,
    readmitBackends,
    awaitStarted,
  ],
  adopt: [refuseUnsafe, refuseDifferent, prepare, takeOver],
  rebalance: [awaitLeaderToBalance, bringBalanceBack, readmitAfterFailure],
  reboot: [
    refuseUnsafe,
    refuseReboot,
    planReboots,
    startRebootedFrontends,
    awaitLeader,
    startRebootedBackends,
    readmitBackends,
    awaitStarted,
    awaitRebooted,
    awaitProxies,
    endReboots,
    rebootNext,
  ],
};

function refuse(v: View): Next | null {
  return blockedBy(refusals(v));
}

function refuseUnsafe(v: View): Next | null {
  return blockedBy(unsafe(v));
}
