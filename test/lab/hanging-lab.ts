/** `hanging-lab.ts FILE` plays a story that hangs: it starts a lab, writes what it has created into FILE, and never ends. */
import { readlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { startLab } from './lab.ts';

const lab = await startLab({ hosts: 1, docker: false });
const { namespace, root } = lab.host(0);
const paths = [lab.privateKeyFile, `/run/netns/${namespace}`, root, tmpdir()];
writeFileSync(process.argv[2] ?? '', JSON.stringify({ paths, network: readlinkSync('/proc/self/ns/net') }));
