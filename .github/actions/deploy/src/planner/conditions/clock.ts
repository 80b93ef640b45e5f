import { servicePlacementsOf } from '../world/placement.ts';
import type { ObservedMachine } from '../world/world.ts';
import {
  automaticFix,
  type ConditionFix,
  conditionFromShellProbes,
  type MachineCheckInput,
  type MachineCondition,
} from './condition.ts';
import { enableTimeSync } from './packages.ts';

/** The largest allowed clock difference between FEs. Their journal (BDB JE) refuses more (max_bdbje_clock_delta_ms). */
const DELTA_MS = 5000;

interface ClockOffset {
  /** Milliseconds ahead of the clock of `from`. */
  readonly ms: number;
  readonly from: string;
}

/**
 * Compares a machine's clock with the clocks of the FEs. The runner's clock does not matter to StarRocks.
 * @returns null if the clock agrees with all FEs, or if some FE disagrees with more FEs than it does: then that FE's
 * clock is the wrong one
 */
export function clockOffsetFromFrontends(
  address: string,
  { desired, machines }: MachineCheckInput['fleet'],
): ClockOffset | null {
  const fes = servicePlacementsOf(desired.hosts).frontends.flatMap(({ host: { address: from } }) => {
    const machine = machines.get(from);
    return machine === undefined ? [] : [{ from, machine }];
  });
  const off = (one: ObservedMachine): ClockOffset[] =>
    fes
      .map(({ from, machine }) => ({ ms: one.clock_skew_ms - machine.clock_skew_ms, from }))
      .filter(({ ms }) => Math.abs(ms) > DELTA_MS);
  const own = machines.get(address);
  const found = own === undefined ? [] : off(own);
  const isRight = fes.some(({ machine }) => off(machine).length > found.length);
  return isRight ? null : (found[0] ?? null);
}

export const CLOCK_FIX: ConditionFix = {
  todo: 'Start chrony or another NTP client on all machines, and correct the clock',
  command: 'sudo chronyc makestep',
};

export const CLOCK_MATCHES_FRONTENDS: MachineCondition = {
  name: 'clock agrees with this one',
  on: 'all',
  before: 'anything',
  asks: null,
  refuses: ({ host }) => (host.fe === null ? null : 'E_CLOCK'),
  wrong: ({ host: { address }, fleet }) => {
    const away = clockOffsetFromFrontends(address, fleet);
    return (
      away !== null && `The clock of ${address} is ${(away.ms / 1000).toFixed(1)} s away from that of ${away.from}.`
    );
  },
  why: 'FEs refuse each other if their clocks differ by more than 5 s, and times in logs and rows are wrong.',
  fix: CLOCK_FIX,
};

export const CLOCK_CONDITIONS: readonly MachineCondition[] = [
  conditionFromShellProbes({
    name: 'clock is synchronised',
    on: 'all',
    before: 'add',
    refuses: null,
    asks: { clock_synchronised: 'synchronised' },
    wrong: ({ clock_synchronised: seen }, { host }) =>
      seen === 'no' && `No NTP client keeps the clock of ${host.address} right.`,
    why: 'FEs refuse each other once their clocks differ by more than 5 s.',
    fixAsks: { ntp_client: 'ntp_client' },
    fix: examined => {
      const todo = { on: 'Let its NTP client reach a time server', off: 'Start its NTP client' };
      const client = examined.answer?.machine['ntp_client'] ?? '';
      const other = 'Install chrony or another NTP client, and start it';
      return automaticFix(client === 'on' || client === 'off' ? todo[client] : other, enableTimeSync(examined));
    },
  }),
  CLOCK_MATCHES_FRONTENDS,
];
