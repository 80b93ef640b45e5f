/** The three places in which a setting has a value: cluster.yaml, the files of a machine, and the running node. */
import type { MachineFileReader } from './live-changes.ts';

/** The files of each machine: as cluster.yaml declares them, and as the machine has them. */
export interface ConfTexts {
  readonly declaredText: MachineFileReader;
  readonly deployedText: MachineFileReader;
}

/** A setting with the value that the running node reports. */
export interface RunningSetting {
  readonly name: string;
  /** Older names, which a conf file may use. */
  readonly aliases: readonly string[];
  readonly value: string;
  /** The setting's default value. Only BEs report it. */
  readonly defaultValue?: string;
  /** The setting cannot change at runtime, so it cannot drift. Only FEs report such settings. */
  readonly isImmutable?: true;
}
