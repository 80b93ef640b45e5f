import { spawnSync } from 'node:child_process';
import { basename } from 'node:path';
import { expect, it } from 'vitest';
import { keepalivedFiles } from '#compiler/clients/proxy-services.ts';
import { describeWith } from '../../e2e/with-programs.ts';
import { describeInLab } from '../../lab/describe-in-lab.ts';
import { host } from '../compiler/back/sample.ts';
import { scratch } from '../compiler/back/scratch.ts';

/** Real keepalived with the compiled files, in a network that has nothing but its interface. */
const ALONE = ['--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc'];

const proxy = {
  address: '192.0.2.100',
  port: 3306,
  http_port: 8080,
  hosts: ['192.0.2.1', '192.0.2.2'],
};
const files = keepalivedFiles(host('192.0.2.1', { proxy })).map(
  file => [basename(file.path), file] as const,
);
const { root } = scratch(
  new Map<string, { text: string }>([...files, ['health', { text: 'HAProxy is well' }]]),
);

/** The nodes' network is on eth0, and that of the clients on eth1. */
const SETUP = `
plug() {
  ip link add "$1" type veth peer name "switch-$1" && ip address add "$2" dev "$1"
  ip link set "switch-$1" up && ip link set "$1" up
}
holds() {
  timeout 40 sh -c "until ip -o address | grep -qF $address/; do sleep 0.2; done" &&
    ip -o address show to "$address" | awk '{ print "holds it on", $2 }'
}
gives_up() {
  timeout 40 sh -c "until grep -q waits state && ! ip -o address | grep -qF $address/; do sleep 0.2; done" && echo 'gives it up'
}
address=$1
mount -t tmpfs none /run && ip link set lo up && busybox httpd -p 8080 -h . || exit
plug eth0 192.0.2.1/24 && plug eth1 198.51.100.1/24 && ip route add default via 192.0.2.254 || exit
mkdir /run/bin && for name in ip awk grep; do ln -s "$(command -v busybox)" /run/bin/$name; done
PATH=/run/bin:$PATH sh "$PWD/keepalived.sh" "$PWD" "$address" >log 2>&1 &
`;

const linesOf = (virtualIp: string, story: string): string[] =>
  spawnSync('unshare', [...ALONE, 'sh', '-c', `${SETUP}${story}`, 'sh', virtualIp], {
    cwd: root,
    encoding: 'utf8',
  })
    .stdout.trimEnd()
    .split('\n');

describeInLab('keepalived', () =>
  describeWith(['keepalived', 'busybox'], 'in its real program', () => {
    it.each([
      ['192.0.2.100', 'eth0', '192.0.2.1/24'],
      ['198.51.100.100', 'eth1', '198.51.100.1/24'],
    ])(
      'puts %s on %s, also after that interface was deleted and recreated',
      (virtualIp, device, own) => {
        const story = `holds; ip link delete ${device}; gives_up; plug ${device} ${own}; holds`;
        expect(linesOf(virtualIp, story)).toEqual([
          `holds it on ${device}`,
          'gives it up',
          `holds it on ${device}`,
        ]);
      },
    );

    it("gives the virtual IP up while the clients' network has no link", () => {
      const story =
        'holds; ip link set switch-eth1 down; gives_up; ip link set switch-eth1 up; holds';
      expect(linesOf('198.51.100.100', story)).toEqual([
        'holds it on eth1',
        'gives it up',
        'holds it on eth1',
      ]);
    });

    it("keeps a virtual IP that only a router can bring on the nodes' interface", () => {
      expect(linesOf('203.0.113.100', 'holds')).toEqual(['holds it on eth0']);
    });
  }),
);
