import * as fc from 'fast-check';
import type { Player } from './bundle.ts';
import { type Complaint, judgeMoment } from './judge.ts';
import type { Scene } from './scene.ts';
import type { Moment } from './screen.ts';

/** Many scenes begin with the end of the same cancelled run. */
const judged = new WeakMap<Moment, Complaint[]>();

export async function complaintsIn(player: Player, scene: Scene): Promise<Complaint[]> {
  return (await player.playScene(scene)).flatMap(moment => {
    const complaints = judged.get(moment) ?? judgeMoment(moment);
    judged.set(moment, complaints);
    return complaints;
  });
}

/** Complaints with the same topic usually have the same cause. */
export function topicOf({ kind, why, screen: { command } }: Complaint): string {
  if (kind === 'unreadable') return why.replace(/[\d.]+/g, '');
  return ['look', 'history', 'deploy'].includes(command) ? `${kind} (${command})` : kind;
}

const withoutEach = <T>(all: readonly T[]): T[][] => all.map((_, at) => all.toSpliced(at, 1));

function simplerScenes(scene: Scene): Scene[] {
  const { change, faults, hidden, commands } = scene;
  const simpler: Partial<Scene>[] = [
    ...withoutEach(commands).map(fewer => ({ commands: fewer })),
    { change: null },
    ...withoutEach(faults).map(fewer => ({ faults: fewer })),
    ...withoutEach(hidden).map(fewer => ({ hidden: fewer })),
    { since: 'a minute' },
    { tables: 'alike' },
    { shape: 'three machines' },
    ...(change === null ? [] : [{ change: { ...change, run: 'killed' } } as const]),
  ];
  return simpler
    .map(part => ({ ...scene, ...part }))
    .filter(one => fc.stringify(one) !== fc.stringify(scene));
}

/** Takes away from a scene all that a complaint of this topic does not need. */
export async function shrink(
  player: Player,
  scene: Scene,
  complaint: Complaint,
): Promise<readonly [Scene, Complaint]> {
  for (const simpler of simplerScenes(scene)) {
    const alike = (await complaintsIn(player, simpler)).find(
      one => topicOf(one) === topicOf(complaint),
    );
    if (alike !== undefined) return shrink(player, simpler, alike);
  }
  return [scene, complaint];
}

export const describeComplaint = (scene: Scene, { screen, why }: Complaint): string =>
  `${screen.command} (${screen.form}): ${why}\nnpm run worlds:words -- --scene '${JSON.stringify(scene)}'`;
