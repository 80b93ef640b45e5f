import { joinWithAnd } from '#compiler/base/message-text.ts';
import { type Advice, manualWay } from '#compiler/base/way-out.ts';
import { formatsUnknownTo } from '#compiler/releases/lake-formats.ts';
import type { FeOrBe } from '#compiler/releases/live-settings.ts';
import type { ClusterView } from '../../world/cluster-view.ts';

/** Returns why two releases must not share the bucket, in either direction; null if they may. */
export function lakeFormatObstacle(
  { desired }: ClusterView,
  kind: FeOrBe,
  { fromRelease, toRelease }: { readonly fromRelease: string; readonly toRelease: string },
): { readonly why: string; readonly advice: Advice } | null {
  if (desired.shared_data === undefined) return null;

  const switchedOn = (reader: string, writer: string): string[] =>
    formatsUnknownTo(kind, reader, writer).filter(
      name => !desired.lake_formats_off?.includes(name),
    );
  const linesFor = (names: readonly string[]): string =>
    `${joinWithAnd(names.map(name => `\`${name}: false\``))} under \`${kind}_conf\``;

  const ofTarget = switchedOn(fromRelease, toRelease);
  if (ofTarget.length > 0)
    return {
      why: `on object storage, its first nodes would write what the others cannot read`,
      advice: manualWay(
        `Write ${linesFor(ofTarget)} in the same commit. Keep that for as long as you may need the way back.`,
      ),
    };

  const ofRunning = switchedOn(toRelease, fromRelease);
  if (ofRunning.length === 0) return null;
  return {
    why: `on object storage, it has written what ${toRelease} cannot read`,
    advice: manualWay(
      `Choose a release that has ${joinWithAnd(ofRunning.map(name => `\`${name}\``))}. Or first deploy ${linesFor(ofRunning)} in a commit of its own, and check in StarRocks' notes on these settings that nothing in the newer format is left.`,
    ),
  };
}
