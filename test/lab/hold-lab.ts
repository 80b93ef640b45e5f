/** Starts a lab, prints its subnet, and keeps it until a test kills this process. */
import { startLab } from './lab.ts';

const { subnet } = await startLab({ hosts: 2, docker: true });
process.stdout.write(`${subnet}\n`);
