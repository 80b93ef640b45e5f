import { cpSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import type { SystemdMachine } from './systemd-machine.ts';

/** Debian's firewalld, as `.ci/run` unpacks it. */
const HOME = '/usr/local/lib/firewalld';

/** Returns why no machine can run firewalld, or null. */
export const firewalldObstacle = (): string | null =>
  existsSync(`${HOME}/usr/sbin/firewalld`) ? null : `it needs firewalld in ${HOME}`;

/** The machine's /usr is read-only, so the programs and the unit get other paths. */
const INSTALL = `set -e
mkdir -p /etc/dbus-1/system.d
cp -r ${HOME}/etc/firewalld /etc
cp ${HOME}/usr/share/dbus-1/system.d/* /etc/dbus-1/system.d
sed -i "s/^DefaultZone=.*/DefaultZone=trusted/; s/^FirewallBackend=.*/FirewallBackend=$1/" /etc/firewalld/firewalld.conf

with_modules='/usr/bin/env PYTHONPATH=${HOME}/usr/lib/python3/dist-packages ${HOME}'
sed "s,^ExecStart=\\(.*\\),ExecStart=$with_modules\\1 --default-config ${HOME}/usr/lib/firewalld," \\
  ${HOME}/lib/systemd/system/firewalld.service >/etc/systemd/system/firewalld.service
printf '#!/bin/sh\\nexec %s/usr/bin/firewall-cmd "$@"\\n' "$with_modules" >/usr/local/sbin/firewall-cmd
chmod +x /usr/local/sbin/firewall-cmd

# Only root may enter this machine's disk.
echo messagebus:x:0:0::/:/bin/false >>/etc/passwd
# Without polkit, firewalld serves only root.
systemctl mask polkit.service
systemctl unmask dbus.service dbus.socket
timeout 30 systemctl start dbus.socket dbus.service`;

/** Gives a running machine a firewalld that admits everybody, and does not start it. */
export async function installFirewalld(
  machine: SystemdMachine,
  backend: 'nftables' | 'iptables',
): Promise<void> {
  cpSync(HOME, join(machine.root, HOME.replace('/usr', '')), { recursive: true });
  for (const file of ['/etc/protocols', '/etc/services']) cpSync(file, join(machine.root, file));
  await machine.run(INSTALL, backend);
}
