/** Compares the clocks of machines with each other. The runner's clock does not matter to StarRocks. */

import { MAX_CLOCK_DELTA_MS } from '#compiler/health/cluster-checks.ts';
import type { ClockOffset } from '#compiler/health/health-check.ts';
import type { Fleet } from '../cluster-view.ts';
import { memoize } from '../memoize.ts';
import { isVoter, majority } from '../nodes/member-rows.ts';
import { servicePlacementsOf } from '../nodes/placement.ts';

/**
 * Returns the machines whose clocks set the time of the cluster: those of the voters, because an FE compares its clock
 * with the leader's. Without rows, these are the declared followers. A machine in maintenance is none.
 */
export const timekeepersOf = memoize(({ desired, rows }: Fleet): readonly string[] => {
  const { frontends, frontendsByHost } = servicePlacementsOf(desired.hosts);
  const voters =
    rows?.frontends.filter(isVoter).map(({ host }) => host) ??
    frontends.flatMap(({ host, service }) => (service.role === 'observer' ? [] : host.address));
  return voters.filter(address => frontendsByHost.get(address)?.[0]?.host.maintenance !== true);
});

/** Returns how far a machine's clock is from that of each timekeeper that answers. */
function offsetsOf(address: string, fleet: Fleet): ClockOffset[] {
  const machine = fleet.machines.get(address);
  return timekeepersOf(fleet).flatMap(comparedWith => {
    const timekeeper = fleet.machines.get(comparedWith);
    return machine && timekeeper
      ? { ms: machine.clock_skew_ms - timekeeper.clock_skew_ms, comparedWith }
      : [];
  });
}

const isTooFar = ({ ms }: ClockOffset): boolean => Math.abs(ms) > MAX_CLOCK_DELTA_MS;

/**
 * Returns null if a machine's clock is not the wrong one: most timekeepers that answer agree with it, and each of the
 * others disagrees with more of them than it does.
 */
export function clockOffsetFromFrontends(address: string, fleet: Fleet): ClockOffset | null {
  const offsets = offsetsOf(address, fleet);
  const largeOffsets = offsets.filter(isTooFar);

  const isRight =
    offsets.length - largeOffsets.length >= majority(offsets.length) &&
    largeOffsets.every(
      ({ comparedWith }) =>
        offsetsOf(comparedWith, fleet).filter(isTooFar).length > largeOffsets.length,
    );
  return isRight ? null : (largeOffsets[0] ?? null);
}

/** Whether so many timekeepers agree with a machine's clock that those which do not answer cannot outvote them. */
export const isClockConfirmed = (address: string, fleet: Fleet): boolean =>
  offsetsOf(address, fleet).filter(offset => !isTooFar(offset)).length >=
  majority(timekeepersOf(fleet).length);
