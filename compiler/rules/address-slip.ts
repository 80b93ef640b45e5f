import { isHostName, isIpv4, isNameAddress, shortIpv6 } from '../contract/address.ts';

/** A number up to 255. */
const OCTET = '(?:25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)';

const FIRST_THREE_OCTETS = `(${OCTET}\\.${OCTET}\\.${OCTET}\\.)`;

/** The longest text that is searched for a mistyped address, including any text around it. */
const MAX_ADDRESS_TEXT = 200;

/** Ranges such as `10-12`, `10~12`, `[10:12]` and `{10..12}`, also with the whole address again after the sign. */
const ADDRESS_RANGE = new RegExp(
  `^${FIRST_THREE_OCTETS}(?:\\[(?=.*\\])|\\{)?(\\d{1,3})\\s*(?:-|~|(?<=\\[\\d+):|\\.\\.|to)\\s*(?:\\1)?(\\d{1,3})[\\]}]?$`,
);
/** `192.168.1.10,11,12` */
const LAST_OCTET_LIST = new RegExp(`^${FIRST_THREE_OCTETS}[[{]?(\\d{1,3}(?:\\s*[,;]\\s*\\d{1,3})+)[\\]}]?$`);

/** `db-[3:5].internal`, `db[01-12]`, `db-{3..5}` */
const nameRange = /^([\w.-]+)(?:\[(\d{1,3})[:-](\d{1,3})\]|\{(\d{1,3})\.\.(\d{1,3})\})([\w.-]*)$/;

function expandNameRange(text: string): readonly string[] | undefined {
  const [before, from = '', to, behind] = (nameRange.exec(text) ?? []).slice(1).filter(part => part !== undefined);
  const names = Array.from(
    { length: Number(to) - Number(from) + 1 },
    (_, index) => `${before}${String(Number(from) + index).padStart(from.length, '0')}${behind}`,
  );
  return names.length > 1 && names.every(name => isNameAddress(name) && isHostName(name)) ? names : undefined;
}

/**
 * Recognises several machines in one text: a range or a list.
 * @returns all of them, or undefined for any other text
 */
export function expandAddressRange(text: string): readonly string[] | undefined {
  if (isIpv4(text)) return undefined;
  const [, network = '', from = '', to = ''] = ADDRESS_RANGE.exec(text) ?? [];
  const count = Number(to) - Number(from) + 1;
  if (network !== '' && count > 1 && Number(to) <= 255)
    return Array.from({ length: count }, (_, index) => `${network}${Number(from) + index}`);
  const [, same = '', last = ''] = LAST_OCTET_LIST.exec(text) ?? [];
  const listed = last.split(/\D+/).map(end => `${same}${end}`);
  const all = same === '' ? text.split(/[\s,;]+/).filter(one => one !== '') : listed;
  return all.length > 1 && all.every(one => isIpv4(one) || shortIpv6(one) === one) ? all : expandNameRange(text);
}

/** Returns `192.168.1.10` for `192.168.001.010`. */
export const stripLeadingZeros = (text: string): string => text.replaceAll(/(?<!\d)0+(?=\d)/g, '');

/**
 * Finds the address behind a typing or copying mistake.
 * @returns the address and the mistake, or undefined if no known mistake explains the text
 */
export function correctAddressTypo(text: string): { slip: string; address: string } | undefined {
  if (text.length > MAX_ADDRESS_TEXT) return undefined;
  const slips: readonly (readonly [slip: string, corrected: string])[] = [
    ['has zeros in front, with which programs read another address', stripLeadingZeros(text)],
    ['has letters that look like digits', text.replaceAll(/[oO]/g, '0').replaceAll(/[lI|]/g, '1')],
    ['is followed by a comment that lacks its blank or its `#`', text.replace(/\s*(#|\/\/|\().*$/, '')],
    ['has a blank in it', text.trim().replaceAll(/\s*\.\s*/g, '.')],
    ['has quotes within the quotes', text.replaceAll(/["']/g, '')],
    ['has a comma instead of a dot', text.replaceAll(',', '.')],
    ['has an extra dot', text.replaceAll(/\.{2,}/g, '.').replace(/^\.|\.$/g, '')],
    ['ends with an extra character', text.replace(/[,;:]$/, '')],
    ['contains a user name', text.replace(/^[\w.-]+@/, '')],
    ['is a URL', text.replace(/^\w+:\/\/([^/:@]+)(?::\d+)?(?:\/.*)?$/, '$1')],
  ];
  const found = slips.find(([, corrected]) => corrected !== text && isIpv4(corrected));
  return found === undefined ? undefined : { slip: found[0], address: found[1] };
}
