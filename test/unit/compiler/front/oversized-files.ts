const lines = (count: number, line: (at: number) => string): string =>
  Array.from({ length: count }, (_, at) => `${line(at)}\n`).join('');

const addressOf = (at: number): string =>
  `10.${Math.floor(at / 62_500)}.${Math.floor(at / 250) % 250}.${(at % 250) + 1}`;

/** A name without digits, so that the messages about two such names do not merge. */
const wordOf = (at: number): string =>
  at.toString(26).replace(/./g, digit => String.fromCharCode(97 + Number.parseInt(digit, 26)));

/** A file with this many machines. @param keys further keys of a machine */
export const withMachines = (count: number, keys?: (at: number) => string): string =>
  `cluster: big\nstarrocks: { version: 4.1.8 }\nmaster_host: 10.0.0.1\nhosts:\n${lines(count, at =>
    keys === undefined ? `  - ${addressOf(at)}` : `  - { address: ${addressOf(at)}, ${keys(at)} }`,
  )}`;

const inDefaults = (key: string, text: string, machines = 3): string =>
  `${withMachines(machines)}defaults:\n  ${key}:\n${text}`;

/** Files below 1 MiB that the compiler must refuse at once. */
export const OVERSIZED_FILES: Readonly<Record<string, () => string>> = {
  '1,001 machines': () => withMachines(1001),
  '50,000 machines': () => withMachines(50_000),
  'a list of 500,000 letters': () => `hosts: [${'a,'.repeat(500_000)}]\n`,
  '5,000 aliases of a long text': () =>
    inDefaults(
      'be_files',
      `    a: &long ${'x'.repeat(400_000)}\n${lines(5000, at => `    f${at}: *long`)}`,
    ),
  'a long text under `defaults` for 1,000 machines': () =>
    inDefaults('be_files', `    a: ${'x'.repeat(900_000)}\n`, 1000),
  '20,000 unknown keys': () => withMachines(3) + lines(20_000, at => `key_${wordOf(at)}: 1`),
  '20,000 unknown settings': () =>
    inDefaults(
      'fe_conf',
      lines(20_000, at => `    enable_some_${wordOf(at)}: []`),
    ),
  '20 unknown keys at each of 1,000 machines': () =>
    withMachines(1000, () =>
      Array.from({ length: 20 }, (_, at) => `key_${wordOf(at)}: 1`).join(', '),
    ),
  '20,000 repeated keys': () => withMachines(3) + lines(20_000, () => 'cluster: big'),
  '20,000 unknown aliases': () =>
    inDefaults(
      'be_env',
      lines(20_000, at => `    V${at}: *${wordOf(at)}`),
    ),
  '20,000 wrong names of variables': () =>
    inDefaults(
      'be_env',
      lines(20_000, at => `    ${wordOf(at)}-x: 1`),
    ),
  '20,000 wrong ranges': () =>
    `${withMachines(3)}firewall:\n  allow:\n${lines(20_000, at => `    - ${wordOf(at)}/x`)}`,
};
