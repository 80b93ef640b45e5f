import { type ColourMode, styledText } from '#compiler/base/styled-text.ts';
import { textWidth } from '#compiler/base/text-columns.ts';
import { escapeControlCharacters } from '../base/safe-text/visible.ts';
import { indexOfAddress } from './addresses.ts';
import { colonSeparatedPrefix } from './note.ts';
import { durationText } from './run-result.ts';
import { truncateToWidth } from './terminal-text.ts';

/** A host starts a task. `activity` is '' when the host has finished. */
export interface ProgressEvent {
  readonly host: string;
  readonly service: string | null;
  /** The host's current activity, such as `pulling starrocks/be-ubuntu:3.3.18` or `waiting for a heartbeat`. */
  readonly activity: string;
  /** When the activity began, in milliseconds on the clock of `ProgressScreen.now`. */
  readonly startedAtMs: number;
}

export interface ProgressView {
  show(event: ProgressEvent): void;
  /** Draws the view again to update the times. Call it a few times per second. */
  tick(): void;
  /** Prints a permanent line above the view. */
  print(line: string): void;
  /**
   * Hides the view during a prompt. Returns a function that shows it again and prints the lines held back meanwhile.
   */
  hide(): () => void;
  /** Erases the live view from the terminal. Only the lines from `print` remain. */
  done(): void;
}

export interface ProgressScreen {
  readonly write: (text: string) => void;
  /** Returns the terminal's size. It is called for each redraw, because the window may have been resized. */
  readonly size: () => { readonly columns: number; readonly rows: number };
  readonly now: () => number;
  readonly colour: ColourMode;
}

/** Returns an activity with its host and service in front, unless it names the host itself. */
const progressText = ({ host, service, activity }: ProgressEvent): string =>
  escapeControlCharacters(
    indexOfAddress(activity, host) >= 0
      ? activity
      : `${colonSeparatedPrefix(host, service)}${activity}`,
  );

/** Returns one line for each task. If there are too many for the screen, the longest tasks stay. */
export function renderProgressLines(
  events: readonly ProgressEvent[],
  { size, now, colour }: Omit<ProgressScreen, 'write'>,
): string[] {
  const { columns, rows } = size();

  // Several hosts may wait for the same thing.
  const tasks = Map.groupBy(
    events.filter(event => event.activity !== ''),
    progressText,
  );
  const busy = [...tasks.values()].map(([first]) => first);

  const room = Math.max(1, rows - 2);
  const shown =
    busy.length <= room
      ? busy
      : busy.toSorted((a, b) => a.startedAtMs - b.startedAtMs).slice(0, room - 1);

  const lines = shown.map(event => {
    const time = ` ${durationText(now() - event.startedAtMs)}`;
    const activity = truncateToWidth(
      progressText(event),
      Math.max(1, columns - textWidth(time) - 1),
    );
    return `${activity}${styledText(colour, 'dim', time)}`;
  });
  return shown.length === busy.length
    ? lines
    : [...lines, `… and ${busy.length - shown.length} more`];
}

/** Draws one line for each busy host, with its task and time, and replaces it in place. */
export function createLiveProgressView(screen: ProgressScreen): ProgressView {
  const events = new Map<string, ProgressEvent>();
  let drawnLineCount = 0;
  /** The output that is held back while the view is hidden; null while the view is visible. */
  let heldBack: string | null = null;

  const clear = () => (drawnLineCount === 0 ? '' : `\x1b[${drawnLineCount}A\x1b[J`);
  const draw = (above: string) => {
    if (heldBack !== null) {
      heldBack += above;
      return;
    }

    const lines = renderProgressLines([...events.values()], screen);
    screen.write(`${clear()}${above}${lines.map(line => `${line}\n`).join('')}`);
    drawnLineCount = lines.length;
  };

  return {
    show(event) {
      events.set(event.host, event);
      draw('');
    },
    tick: () => draw(''),
    print: line => draw(`${line}\n`),
    hide() {
      screen.write(clear());
      drawnLineCount = 0;
      heldBack = '';
      return () => {
        const above = heldBack ?? '';
        heldBack = null;
        draw(above);
      };
    },
    done() {
      screen.write(clear());
      drawnLineCount = 0;
      events.clear();
    },
  };
}

/**
 * Returns a progress view for logs, which cannot redraw lines. It prints one line for each new task.
 */
export function createLogProgressView({ write }: Pick<ProgressScreen, 'write'>): ProgressView {
  const last = new Map<string, string>();
  return {
    show(event) {
      const line = progressText(event);
      // A long wait sends the same event again and again, and for each of its hosts.
      const isNew = ![...last.values()].includes(line);
      last.set(event.host, line);
      if (isNew && event.activity !== '') write(`${line}\n`);
    },
    tick: () => undefined,
    print: line => write(`${line}\n`),
    hide: () => () => undefined,
    done: () => undefined,
  };
}
