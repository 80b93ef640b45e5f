/**
 * `hanging-lab.ts FILE [--docker]` plays a story that hangs: it starts a lab of two hosts, writes what it has created into
 * FILE, prints the lab's subnet, and keeps the lab until a test kills this process.
 */
import { readlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { startLab } from './lab.ts';

const [file = '', flag] = process.argv.slice(2);
const lab = await startLab({ hosts: 2, docker: flag === '--docker' });

const { namespace, root } = lab.host(0);
const paths = [lab.privateKeyFile, `/run/netns/${namespace}`, root, tmpdir()];
writeFileSync(file, JSON.stringify({ paths, network: readlinkSync('/proc/self/ns/net') }));
process.stdout.write(`${lab.subnet}\n`);
