import { readdirSync, readFileSync } from 'node:fs';
import { transformSync } from 'esbuild';
import { expect, it } from 'vitest';

const SOURCE = '.github/actions/deploy/src/diagnose';

/** In these, causes are brought about on machines. */
const TESTS = [
  'test/e2e/clone.lab.test.ts',
  'test/e2e/diagnose.lab.test.ts',
  'test/e2e/diagnose.sandbox.test.ts',
  'test/e2e/exchanged-disks.lab.test.ts',
  'test/e2e/missing-disks.lab.test.ts',
  'test/e2e/wear.lab.test.ts',
  'test/e2e/rejoin.lab.test.ts',
  'test/e2e/recover.lab.test.ts',
  'test/vm/boots.vm.test.ts',
];

/** Why no test does so for the others; causes.test.ts shows each of them its sign all the same. */
const notMade: Readonly<Record<string, string>> = {
  D_FE_NOT_READY: 'only a new BE waits for an FE, and a deploy starts it when one is ready',
  D_ERROR_ANSWER: 'the only error with which the stand-in answers a probe is its connection limit',
  D_IMAGE: 'a deploy pulls each image before it removes a container',
  D_JVM: 'the stand-in is no Java program',
  D_THREADS: 'the words are those of a JVM and of a real BE',
  D_OTHER_PROCESSOR: 'the stand-in of an image runs on any processor',
  D_NO_FORWARDING:
    'the SSH servers of sandbox and lab forward; machines.test.ts has one that does not',
  D_BASTION: 'the SSH servers of sandbox and lab have no bastion; causes.test.ts has the message',
  D_OTHER_CLUSTER: 'strangers.sandbox.test.ts has such a machine',
  D_NOT_STARTED: 'whatever else Docker refuses, it refuses before a deploy has made a container',
  D_NEWER_META: 'the stand-in of an older release reads the journal of a newer one',
  D_META_UNREADABLE: 'the stand-in reads each metadata that it finds whole',
  D_LOST_LEADERSHIP: 'the FE that ends so is back before anybody asks',
  D_ROLE_CONFLICT: 'the stand-in does not compare the role of its metadata with that of its row',
  D_WRONG_MODE: 'the stand-in knows IP mode only, as this tool does',
  D_TOKEN: 'a token differs where the cluster id does, and that is found first',
  D_ADDRESS:
    'the stand-in listens on the address that it chose only, so that nobody finds it on the other one',
  D_STORAGE_UNWRITABLE: 'the full disk of the lab belongs to a BE that is stopped',
  D_STOPPING: 'a BE says so for a few seconds only',
  D_NO_ROUTE: 'a machine of the lab that is off the network answers nobody',
  D_OLD_ADDRESS: 'a deploy moves such metadata aside before anybody asks',
  D_UNKNOWN: 'every fault that a test brings about has a known cause',
  D_OLD_EPOCH: '`recover` restarts such a BE before anybody asks',
  D_NODE_TYPE: 'the stand-in has no compute nodes that run',
};

/** Returns the code of a file without its comments, and without the titles of its tests. */
const codeOf = (file: string): string =>
  transformSync(readFileSync(file, 'utf8'), { loader: 'ts', minifyWhitespace: true }).code.replace(
    /\b(?:it|describe\w*)\("[^"]*"/g,
    '',
  );

const named = (files: readonly string[]): string[] => [
  ...new Set(files.flatMap(file => codeOf(file).match(/\bD_[A-Z0-9_]+\b/g) ?? [])),
];

it('every diagnosis code is expected by a story, or has a listed reason why not', () => {
  const all = named(
    readdirSync(SOURCE, { recursive: true, encoding: 'utf8' })
      .filter(name => name.endsWith('.ts'))
      .map(name => `${SOURCE}/${name}`),
  );
  const made = named(TESTS);
  expect([...made, ...Object.keys(notMade)].toSorted()).toEqual(all.toSorted());
});
