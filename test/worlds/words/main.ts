/**
 * `npm run worlds:words -- --runs 100000 --seed N`: judges the screens of random scenes, and shrinks one scene for each
 * topic of complaints. `--version 0.10.0` judges an earlier version, and `--scene JSON` prints the screens of one scene.
 */

import { parseArgs } from 'node:util';
import { drawValues } from '../../draw.ts';
import type { OldRelease } from '../../old-release.ts';
import { loadPlayer, loadPlayerOfVersion, type Player } from './bundle.ts';
import { type Complaint, judgeMoment } from './judge.ts';
import { QUIET_DAY, type Scene, scenes } from './scene.ts';
import { complaintsIn, describeComplaint, shrink, topicOf } from './search.ts';

const text = { type: 'string' } as const;
const { values } = parseArgs({ options: { runs: text, seed: text, version: text, scene: text } });
const runs = Number(values.runs ?? 2000);
const seed = Number(values.seed ?? Date.now() % 2 ** 31);
if (!Number.isSafeInteger(runs) || runs < 1 || !Number.isSafeInteger(seed))
  throw new Error('--runs and --seed take whole numbers');

const print = (line: string) => process.stdout.write(`${line}\n`);

/** @returns the number of complaints */
async function show(player: Player, scene: Scene): Promise<number> {
  const moments = await player.playScene(scene);
  const complaints = moments.flatMap(judgeMoment);
  for (const screen of moments.flatMap(({ screens }) => screens)) {
    print(`=== ${screen.command} (${screen.form}), exit code ${screen.exitCode}\n${screen.text}`);
    for (const { why } of complaints.filter(one => one.screen === screen)) print(`WRONG: ${why}`);
  }
  return complaints.length;
}

/** @returns the number of topics with complaints */
async function search(player: Player): Promise<number> {
  const began = performance.now();
  const byTopic = new Map<
    string,
    { count: number; readonly scene: Scene; readonly complaint: Complaint }
  >();
  print(`${runs} worlds, seed ${seed}`);

  for (const [at, scene] of (await drawValues(scenes('some'), seed, runs)).entries()) {
    const complaints = await complaintsIn(player, scene).catch(error => {
      throw new Error(`in ${JSON.stringify(scene)}`, { cause: error });
    });
    for (const [topic, complaint] of new Map(
      complaints.toReversed().map(one => [topicOf(one), one]),
    )) {
      const found = byTopic.get(topic) ?? { count: 0, scene, complaint };
      if (found.count === 0)
        process.stderr.write(`${topic}: ${describeComplaint(scene, complaint)}\n`);
      found.count += 1;
      byTopic.set(topic, found);
    }
    if (at % 500 === 499)
      process.stderr.write(`${at + 1} worlds, ${byTopic.size} topics of complaints\n`);
  }

  print(`${runs} worlds in ${Math.round((performance.now() - began) / 1000)} s`);
  for (const [topic, { count, scene, complaint }] of byTopic)
    print(
      `\nWRONG in ${count} worlds: ${topic}\n${describeComplaint(...(await shrink(player, scene, complaint)))}`,
    );
  return byTopic.size;
}

const player = await (values.version === undefined
  ? loadPlayer()
  : loadPlayerOfVersion(values.version as OldRelease));
const wrong = await (values.scene === undefined
  ? search(player)
  : show(player, { ...QUIET_DAY, ...JSON.parse(values.scene) }));
process.exitCode = wrong > 0 ? 1 : 0;
