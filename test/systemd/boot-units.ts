import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { NODES_FOLLOW_THE_MACHINE } from '#deploy/planner/conditions/boot-units.ts';
import {
  fixForCondition,
  type MachineChange,
  type MachineCheckInput,
} from '#deploy/planner/conditions/condition.ts';
import makeChange from '#deploy/remote/machine/machines/make-change.sh';
import { shell } from '../lab/shell.ts';
import { unpackRelease } from '../old-release.ts';
import type { SystemdMachine } from './systemd-machine.ts';

const sample: ClusterJson = JSON.parse(readFileSync('generated/cluster.json', 'utf8'));
const [sampleHost] = sample.hosts;

/** A machine of the sample, with `deploy_dir` on the disk /data and the BE's logs on the disk /logs. */
const host: CompiledHost = JSON.parse(
  JSON.stringify(sampleHost)
    .replaceAll(`${sampleHost?.deploy_dir}/log/be`, '/logs/be')
    .replaceAll(`${sampleHost?.deploy_dir}`, '/data/starrocks'),
);

/** The condition reads only the host and its own fact. */
const examined = (boot_units: string) =>
  ({
    host,
    probeAnswer: { machineFacts: { boot_units }, connectResultsByTarget: {} },
  }) as unknown as MachineCheckInput;

export const currentInstallation = (): readonly MachineChange[] =>
  fixForCondition(NODES_FOLLOW_THE_MACHINE, examined('none')).changes ?? [];

/** Returns the changes that `doctor --fix` of version 0.10.0 makes. */
export async function firstInstallation(): Promise<readonly MachineChange[]> {
  const folder = mkdtempSync(join(tmpdir(), 'first-units-'));
  try {
    unpackRelease('0.10.0', folder);
    symlinkSync(resolve('node_modules'), join(folder, 'node_modules'));
    writeFileSync(
      join(folder, 'print.ts'),
      `import { NODES_FOLLOW_THE_MACHINE } from '#deploy/planner/conditions/boot-units.ts';
      console.log(JSON.stringify(NODES_FOLLOW_THE_MACHINE.fix(${JSON.stringify({ host })}).changes));`,
    );
    return await shell({ cwd: folder })`${process.execPath} compiler/run.mjs print.ts`.json();
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Makes the changes with the script of `doctor --fix`. */
export async function install(
  machine: SystemdMachine,
  changes: readonly MachineChange[],
): Promise<void> {
  for (const change of changes) {
    if (change.kind === 'write')
      await machine.run(makeChange, 'write', change.path, ...change.lines);
    else if (change.kind === 'run') await machine.run(makeChange, 'run', ...change.commandWords);
    else throw new Error(`The units need no change of the kind ${change.kind}.`);
  }
}

/** Returns what `doctor` says about the units, or false if they are current. */
export async function faultOfUnits(machine: SystemdMachine): Promise<string | false | null> {
  const probe = NODES_FOLLOW_THE_MACHINE.factCommands?.['boot_units'];
  return NODES_FOLLOW_THE_MACHINE.findFault(examined(await machine.run(`machine_root=; ${probe}`)));
}
