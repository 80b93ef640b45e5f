import type { SourceFinding } from '../diagnostics/finding.ts';
import type { ConfLines } from '../schema/settings.ts';
import { integerValue } from '../source/node.ts';
import type { Located } from '../source/span.ts';
import type { ClusterDraft } from './draft.ts';
import { checkEachHost } from './each-host.ts';

/** Ports that StarRocks opens only if a conf file says so (Config.java, config.h), by their names there. */
export type ConfPorts = Readonly<Record<string, Located<number>>>;

const FE_CONF_PORTS = ['https_port', 'arrow_flight_port', 'cloud_native_meta_port'];
const BE_CONF_PORTS = ['arrow_flight_port'];
const HTTPS_DEFAULT = 8443;

/** Returns the ports that an FE opens beside those of `defaults.ports`. */
export function confPortsOfFe(lines: ConfLines): ConfPorts {
  const written = portsAmong(lines, FE_CONF_PORTS);
  const https = lines.find(({ name }) => name === 'enable_https');
  const isOn = https?.value.kind === 'scalar' && https.value.value === true;
  return isOn && written['https_port'] === undefined
    ? { ...written, https_port: { value: HTTPS_DEFAULT, at: https.key } }
    : written;
}

export const confPortsOfBe = (lines: ConfLines): ConfPorts => portsAmong(lines, BE_CONF_PORTS);

/** Leaves out 0 and -1, with which a port stays closed. */
const portsAmong = (lines: ConfLines, names: readonly string[]): ConfPorts =>
  Object.fromEntries(
    lines.flatMap(({ name, value }) => {
      const port = names.includes(name) ? integerValue(value) : undefined;
      return port === undefined || port.value < 1 || port.value > MAX_PORT ? [] : [[name, port] as const];
    }),
  );

const MAX_PORT = 65_535;

/** Refuses a port setting in `fe_conf` or `be_conf` whose value is not a port number. */
export const checkConfPorts = (draft: ClusterDraft): SourceFinding[] =>
  checkEachHost(draft, ({ fe_conf, be_conf }) => [
    ...checkPortValues(fe_conf, FE_CONF_PORTS),
    ...checkPortValues(be_conf, BE_CONF_PORTS),
  ]);

const checkPortValues = (lines: ConfLines, names: readonly string[]): SourceFinding[] =>
  lines.flatMap(({ name, value }): SourceFinding[] => {
    if (!names.includes(name)) return [];
    const port = integerValue(value)?.value;
    if (port !== undefined && port >= -1 && port <= MAX_PORT) return [];
    const message = `\`${name}\` is not a port.`;
    return [{ code: 'E_RANGE', at: value.at, message, hint: `Write a number from 1 to ${MAX_PORT}.` }];
  });
