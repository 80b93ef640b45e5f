import type { Advice, Remedy, RemedyPlace } from '#compiler/base/way-out.ts';

export type Command = Extract<Remedy, { run: string }>;

export const isCommand = (remedy: Remedy): remedy is Command => 'run' in remedy;
export const isLook = ({ run }: Command): boolean => run === 'status' || run === 'diagnose';

/** One thing that a command prints, with its ways out. */
export interface Told extends Advice {
  readonly code: string;
  readonly place: RemedyPlace;
  readonly message: string;
  /** The command has failed for this, or has left something for later. */
  readonly isRefusal?: true;
}

export interface Inspection {
  /** Something that is not healthy, or not as declared; undefined if the day's work is done. */
  readonly leftToDo: string | undefined;
  /** No disk has the metadata any more. */
  readonly isMetadataLost: boolean;
  /** The tables of the client, as `database.table`. */
  readonly tables: readonly string[];
  /** Those with a tablet that no disk has any more. */
  readonly lostTables: readonly string[];
}

/** The machines and the repository at which the operator works. The operator knows a cluster only through this. */
export interface Site {
  /** The addresses in cluster.yaml. */
  addresses(of: 'machines' | 'frontends'): readonly string[];
  /** Runs a command of the program, and confirms its plan. */
  run(command: Command): Promise<readonly Told[]>;
  /** Returns a function that makes the edit, does the manual work, or waits; null if that is impossible or not needed. */
  prepare(remedy: Exclude<Remedy, Command>, place: RemedyPlace): (() => Promise<void>) | null;
  /** Makes the edits of the day once more. */
  changeAgain(): Promise<void>;
  /** Lets some minutes pass, and looks at the machines without the program. */
  inspect(): Promise<Inspection>;
  /** Whether the machine works, is away for a while, or is gone for good. A person can find that out. */
  fateOf(host: string): 'there' | 'away' | 'gone';
  /** Whether a node there crashes because of its release or its settings. */
  crashesByDefinition(host: string): boolean;
  /** Returns the followers that have lost their metadata for good; [] if the others are a majority. */
  lostMajority(): readonly string[];
}
