import { isHostName, isIpv4, shortIpv6 } from '../contract/address.ts';
import type { Finding } from '../diagnostics/finding.ts';
import { text } from '../source/node.ts';
import { meantAddress } from './address-slip.ts';
import type { Draft } from './draft.ts';
import { checkEachHost } from './each-host.ts';

const isIp = (written: string): boolean => isIpv4(written) || shortIpv6(written) !== undefined;

/** Checks the lines that the containers get in /etc/hosts. */
export const checkExtraHosts = (draft: Draft): Finding[] =>
  checkEachHost(draft, ({ extra_hosts }) =>
    extra_hosts.flatMap(({ name, key, value }): Finding[] => {
      const address = text(value)?.value ?? '';
      const refuse = (at: Finding['at'], message: string, hint: string): Finding[] => [
        { code: 'E_EXTRA_HOSTS', at, message, hint },
      ];
      if (isIp(name) && address !== '')
        return refuse(key, `\`${name}\` is an address, not a name.`, `Write \`${address}: ${name}\`.`);
      if (!isHostName(name))
        return refuse(key, `\`${name}\` is not a host name.`, 'Write one name, such as `namenode.internal`.');
      if (name.toLowerCase() === 'localhost')
        return refuse(key, '`localhost` is the container itself, which its health check asks.', 'Delete the line.');
      if (address === '' || isIp(address)) return [];
      const meant = meantAddress(address)?.address ?? 'the address that the name stands for';
      return refuse(value.at, `\`${address}\` is not an IP address.`, `Write ${meant}.`);
    }),
  );
