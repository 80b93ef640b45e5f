/** Boots one machine of a lab with its Docker Engine, and removes it again. */
import { startLab } from '../lab/lab.ts';

try {
  await (await startLab({ hosts: 1, docker: true })).stop();
} catch (error) {
  process.stderr.write(`${(error as Error).message}\n`);
  process.exitCode = 1;
}
