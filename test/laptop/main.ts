/** `npm run test:laptop`: tries the committed program on this computer. */
import { resolve } from 'node:path';
import { tryLaptop } from './try-laptop.ts';

await tryLaptop(
  resolve('.github/actions/deploy/dist/index.cjs'),
  step => void process.stdout.write(`${step}\n`),
);
process.stdout.write(`All of that works on ${process.platform}, with Node ${process.version}.\n`);
