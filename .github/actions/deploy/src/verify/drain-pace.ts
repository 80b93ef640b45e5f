import type { BeData } from '../world/world.ts';
import { roughDuration } from './time-span.ts';

/** Returns how many tablets have left a draining BE, and how long the rest takes at that pace; '' if unknown. */
export function describeDrainProgress(left: number, { tablets, seconds }: NonNullable<BeData['drain']>): string {
  const moved = tablets - left;
  if (left === 0 || seconds === 0) return '';
  if (moved <= 0) return `, none moved away in ${roughDuration(seconds)}`;
  return `, ${moved} moved away in ${roughDuration(seconds)}: about ${roughDuration((left * seconds) / moved)} to go`;
}
