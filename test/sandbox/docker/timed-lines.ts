interface Line {
  readonly at: string;
  readonly text: string;
}

const KEPT = 5000;

/** Lines of a container's log with their times, as `docker logs --follow --timestamps` prints them. */
export class TimedLines {
  readonly #lines: Line[] = [];
  readonly #readers = new Set<{
    readonly write: (text: string) => void;
    readonly end: () => void;
  }>();
  #rest = '';
  #count = 0;

  add(chunk: string): void {
    const lines = (this.#rest + chunk).split('\n');
    this.#rest = lines.pop() ?? '';
    for (const text of lines) {
      this.#count += 1;
      const nanos = String(this.#count % 1_000_000).padStart(6, '0');
      const line = { at: new Date().toISOString().replace('Z', `${nanos}Z`), text };
      this.#lines.push(line);
      for (const { write } of this.#readers) write(shown(line));
    }
    this.#lines.splice(0, this.#lines.length - KEPT);
  }

  /** The container has stopped, and with it everybody who follows its log. */
  end(): void {
    for (const { end } of this.#readers) end();
    this.#readers.clear();
  }

  /** Returns the lines between two times, as `docker logs --since … --until …` prints them. */
  between(since: string, until: string): string {
    return this.#lines
      .flatMap(({ at, text }) => (at >= since && at <= until ? `${text}\n` : []))
      .join('');
  }

  /** @param from `--tail` or `--since` */
  follow(from: string, value: string, write: (text: string) => void, end: () => void): () => void {
    const lines =
      from === '--tail'
        ? this.#lines.slice(-Number(value))
        : this.#lines.filter(({ at }) => at >= value.replace('Z', ''));
    write(lines.map(shown).join(''));
    const reader = { write, end };
    this.#readers.add(reader);
    return () => this.#readers.delete(reader);
  }
}

const shown = ({ at, text }: Line): string => `${at} ${text}\n`;
