/** generated/ does not name the version that wrote it. These functions tell from its files what that version did. */
import { DIGESTS_FILE } from '../emit/kept-digests.ts';
import { FIREWALL_FILE } from '../firewall/nftables.ts';

type GeneratedFiles = ReadonlyMap<string, string>;

/** Versions before 0.3.0, which wrote no digests.txt, turned the value `True` of a variable into `true`. */
export const hasLowercasedBooleans = (files: GeneratedFiles): boolean => !files.has(DIGESTS_FILE);

/** In 0.12.0, `firewall.allow` opened every port. Only later filters have the set `latest4`. */
export const hasAllowOpenedAllPorts = (files: GeneratedFiles): boolean =>
  files.get(FIREWALL_FILE)?.includes(' set latest4 ') === false;

/**
 * Up to 0.8.0, a deploy left root without a password if the deploy user existed. Only later start scripts keep a copy of
 * the conf file.
 */
export const mayHaveLeftRootOpen = (files: GeneratedFiles): boolean =>
  [...files].some(
    ([path, text]) => path.endsWith('/fe-entrypoint.sh') && !text.includes('/started.'),
  );
