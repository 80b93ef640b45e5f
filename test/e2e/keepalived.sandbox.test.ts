import { spawnSync } from 'node:child_process';
import { basename } from 'node:path';
import { expect, it } from 'vitest';
import { keepalivedFiles } from '#compiler/clients/keepalived.ts';
import { host } from '../unit/compiler/back/sample.ts';
import { scratch } from '../unit/compiler/back/scratch.ts';

/** Real keepalived with the compiled files, in a network that has nothing but its interface. */
const ALONE = ['--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc'];
const hasPrograms = spawnSync('unshare', [...ALONE, 'sh', '-c', 'keepalived -v && busybox true']).status === 0;
const canRun = process.getuid?.() === 0 && (hasPrograms || process.env['LAB'] === 'required');

const proxy = { address: '192.0.2.100', port: 3306, http_port: 8080, hosts: ['192.0.2.1', '192.0.2.2'] };
const files = keepalivedFiles(host('192.0.2.1', { proxy })).map(file => [basename(file.path), file] as const);
const { root } = scratch(new Map<string, { text: string }>([...files, ['health', { text: 'HAProxy is well' }]]));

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

it.skipIf(!canRun)('keepalived takes the address again after its interface was deleted and made anew', () => {
  const { stdout } = spawnSync('unshare', [...ALONE, 'sh', '-c', STORY], { cwd: root, encoding: 'utf8' });
  expect(stdout).toBe('holds it at first\nholds it again\n');
});
