import type { Finding } from '../diagnostics/finding.ts';
import type { Lines } from '../schema/settings.ts';
import { integer } from '../source/node.ts';
import type { Placed } from '../source/span.ts';
import type { Draft } from './draft.ts';
import { checkEachHost } from './each-host.ts';

/** Ports that StarRocks opens only if a conf file says so (Config.java, config.h), by their names there. */
export type ConfPorts = Readonly<Record<string, Placed<number>>>;

const ofFe = ['https_port', 'arrow_flight_port', 'cloud_native_meta_port'];
const ofBe = ['arrow_flight_port'];
const HTTPS_DEFAULT = 8443;

/** Returns the ports that an FE opens beside those of `defaults.ports`. */
export function confPortsOfFe(lines: Lines): ConfPorts {
  const written = portsAmong(lines, ofFe);
  const https = lines.find(({ name }) => name === 'enable_https');
  const isOn = https?.value.kind === 'scalar' && https.value.value === true;
  return isOn && written['https_port'] === undefined
    ? { ...written, https_port: { value: HTTPS_DEFAULT, at: https.key } }
    : written;
}

export const confPortsOfBe = (lines: Lines): ConfPorts => portsAmong(lines, ofBe);

/** Leaves out 0 and -1, with which a port stays closed. */
const portsAmong = (lines: Lines, names: readonly string[]): ConfPorts =>
  Object.fromEntries(
    lines.flatMap(({ name, value }) => {
      const port = names.includes(name) ? integer(value) : undefined;
      return port === undefined || port.value < 1 || port.value > HIGHEST ? [] : [[name, port] as const];
    }),
  );

const HIGHEST = 65_535;

/** Refuses a port setting in `fe_conf` or `be_conf` whose value is not a port number. */
export const checkConfPorts = (draft: Draft): Finding[] =>
  checkEachHost(draft, ({ fe_conf, be_conf }) => [...checkLines(fe_conf, ofFe), ...checkLines(be_conf, ofBe)]);

const checkLines = (lines: Lines, names: readonly string[]): Finding[] =>
  lines.flatMap(({ name, value }): Finding[] => {
    if (!names.includes(name)) return [];
    const port = integer(value)?.value;
    if (port !== undefined && port >= -1 && port <= HIGHEST) return [];
    const message = `\`${name}\` is not a port.`;
    return [{ code: 'E_RANGE', at: value.at, message, hint: `Write a number from 1 to ${HIGHEST}.` }];
  });
