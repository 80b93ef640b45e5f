import { isHostName, isIpv4, shortIpv6 } from '../contract/address.ts';
import type { SourceFinding } from '../diagnostics/finding.ts';
import { textValue } from '../source/node.ts';
import { correctAddressTypo } from './address-slip.ts';
import type { ClusterDraft } from './draft.ts';
import { checkEachHost } from './each-host.ts';

const isIp = (written: string): boolean => isIpv4(written) || shortIpv6(written) !== undefined;

/** Checks the lines that the containers get in /etc/hosts. */
export const checkExtraHosts = (draft: ClusterDraft): SourceFinding[] =>
  checkEachHost(draft, ({ extra_hosts }) =>
    extra_hosts.flatMap(({ name, key, value }): SourceFinding[] => {
      const address = textValue(value)?.value ?? '';
      const refuse = (at: SourceFinding['at'], message: string, hint: string): SourceFinding[] => [
        { code: 'E_EXTRA_HOSTS', at, message, hint },
      ];
      if (isIp(name) && address !== '')
        return refuse(key, `\`${name}\` is an address, not a name.`, `Write \`${address}: ${name}\`.`);
      if (!isHostName(name))
        return refuse(key, `\`${name}\` is not a host name.`, 'Write one name, such as `namenode.internal`.');
      if (name.toLowerCase() === 'localhost')
        return refuse(key, '`localhost` is the container itself, which its health check asks.', 'Delete the line.');
      if (address === '' || isIp(address)) return [];
      const meant = correctAddressTypo(address)?.address ?? 'the address that the name stands for';
      return refuse(value.at, `\`${address}\` is not an IP address.`, `Write ${meant}.`);
    }),
  );
