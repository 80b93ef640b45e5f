import { WRONG_CLOCK } from '#compiler/health/cluster-checks.ts';
import { machineFactsOf } from '../world/health/health-facts.ts';
import {
  automaticFix,
  conditionFromShellProbes,
  fixOfHealthCheck,
  type MachineCondition,
  type ProbedHost,
} from './condition.ts';
import { enableTimeSync } from './packages.ts';

export const CLOCK_MATCHES_FRONTENDS: MachineCondition = {
  name: 'clock agrees with this one',
  appliesTo: 'all',
  checkedBefore: 'anything',
  factCommands: null,
  refusalCode: ({ host }) => (host.fe === null ? null : 'E_CLOCK'),
  findFault: ({ host, fleet }) =>
    WRONG_CLOCK.judge?.(machineFactsOf(fleet, host))?.message ?? false,
  whyItMatters: WRONG_CLOCK.whyItMatters,
  fix: fixOfHealthCheck(WRONG_CLOCK, 'sudo chronyc makestep'),
};

function timeSyncAdvice(ntpClientState: string | undefined): string {
  if (ntpClientState === 'on') return 'Let its NTP client reach a time server';
  if (ntpClientState === 'off') return 'Start its NTP client';
  return 'Install chrony or another NTP client, and start it';
}

export const CLOCK_IS_SYNCHRONISED: MachineCondition<ProbedHost> = conditionFromShellProbes({
  name: 'clock is synchronised',
  appliesTo: 'all',
  checkedBefore: 'add',
  refusalCode: null,
  factCommands: { clock_synchronised: 'clock_synchronised' },
  findFault: ({ clock_synchronised }, { host }) =>
    clock_synchronised === 'no' && `No NTP client keeps the clock of ${host.address} right.`,
  whyItMatters: 'FEs refuse each other once their clocks differ by more than 5 s.',
  factCommandsOfFix: { ntp_client: 'ntp_client' },
  fix: examined =>
    automaticFix(
      timeSyncAdvice(examined.probeAnswer?.machineFacts['ntp_client']),
      enableTimeSync(examined),
    ),
});

export const CLOCK_CONDITIONS: readonly MachineCondition[] = [
  CLOCK_IS_SYNCHRONISED,
  CLOCK_MATCHES_FRONTENDS,
];
