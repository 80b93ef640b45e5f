import { appendFileSync, existsSync, readFileSync } from 'node:fs';

/** All that a bookkeeper knows of a replica. */
export interface Replica {
  readonly tablet: number;
  readonly schemaHash: number;
  readonly partition: number;
  readonly version: number;
  /** `inconsistent`: its checksum differs from that of the other replicas. */
  readonly fault?: 'bad' | 'error-state' | 'inconsistent' | null;
}

/** A replica as it is now, or the tablet of one that was dropped. */
type Entry = Replica | number;

/** The replicas of one BE. A file has a line for each change, so they outlast a restart and a kill. */
export class Books {
  readonly #file: string;
  readonly #replicas = new Map<number, Replica>();
  #unsaved = '';

  constructor(file: string) {
    this.#file = file;
    if (!existsSync(file)) return;
    for (const line of readFileSync(file, 'utf8').split('\n').slice(0, -1))
      this.#apply(JSON.parse(line));
  }

  /** By tablet. */
  get replicas(): ReadonlyMap<number, Replica> {
    return this.#replicas;
  }

  enter(entry: Entry): void {
    this.#apply(entry);
    this.#unsaved += `${JSON.stringify(entry)}\n`;
  }

  /** Does nothing if this BE has no replica of the tablet. */
  amend(tablet: number, change: Partial<Replica>): void {
    const replica = this.#replicas.get(tablet);
    if (replica !== undefined) this.enter({ ...replica, ...change });
  }

  save(): void {
    appendFileSync(this.#file, this.#unsaved);
    this.#unsaved = '';
  }

  #apply(entry: Entry): void {
    if (typeof entry === 'number') this.#replicas.delete(entry);
    else this.#replicas.set(entry.tablet, entry);
  }
}
