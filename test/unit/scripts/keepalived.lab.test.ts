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

const STORY = `
plug() {
  ip link add eth0 type veth peer name switch && ip address add 192.0.2.1/24 dev eth0
  ip link set switch up && ip link set eth0 up
}
holds() {
  timeout 40 sh -c 'until ip -o address | grep -qF 192.0.2.100/; do sleep 0.2; done' && echo "holds it $1"
}
mount -t tmpfs none /run && ip link set lo up && plug && busybox httpd -p 8080 -h . || exit
sh "$PWD/keepalived.sh" "$PWD" 192.0.2.100 >log 2>&1 &
holds 'at first'
ip link delete eth0
timeout 40 sh -c 'until grep -q waits state; do sleep 0.2; done'
plug
holds again
`;

describeInLab('keepalived', () =>
  describeWith(['keepalived', 'busybox'], 'in its real program', () => {
    it('takes the virtual IP again after its network interface was deleted and recreated', () => {
      const { stdout } = spawnSync('unshare', [...ALONE, 'sh', '-c', STORY], {
        cwd: root,
        encoding: 'utf8',
      });
      expect(stdout).toBe('holds it at first\nholds it again\n');
    });
  }),
);
