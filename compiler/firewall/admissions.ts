import type { FirewallSettings } from '../contract/cluster-json.ts';

/** The keys of `firewall` that admit other computers. Each also opens the ports of those before it. */
export const ADMISSION_KEYS = ['loaders', 'allow', 'trusted'] as const;

export type AdmissionKey = (typeof ADMISSION_KEYS)[number];

/** The IP addresses and ranges of each key. */
export type Admissions = Readonly<Record<AdmissionKey, readonly string[]>>;

export const admissionsOf = ({
  loaders = [],
  allow = [],
  trusted = [],
}: Partial<FirewallSettings> = {}): Admissions => ({ loaders, allow, trusted });

/** Returns the addresses and ranges that reach the ports of this key: its own, and those of the wider keys. */
export const rangesReaching = (admissions: Admissions, key: AdmissionKey): string[] =>
  ADMISSION_KEYS.slice(ADMISSION_KEYS.indexOf(key)).flatMap(wider => admissions[wider]);

/** The things that the computers of each key can do without a login. A text follows "can". */
export const POWERS_BY_KEY: Readonly<Record<AdmissionKey, string>> = {
  loaders: "read the BEs' metrics and logs, and change their settings",
  allow: "call the BEs' internal APIs, and change their settings",
  trusted: 'act as root',
};

/** Limits the powers of `loaders`, where the running BEs are not known. */
export const UNLESS_LOGIN = 'on each BE that runs without `enable_http_auth`';
