export const HARMS = [
  'second-cluster',
  'second-leader',
  'lost-rows',
  'lost-journal',
  'unannounced-outage',
  'uncompared-data',
  'false-good-news',
  'load-halted-in-silence',
  'load-wrongly-resumed',
] as const;

export class Harm extends Error {
  readonly kind: (typeof HARMS)[number];

  constructor(kind: Harm['kind'], message: string) {
    super(message);
    this.kind = kind;
  }
}
