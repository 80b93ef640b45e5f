import { joinWithAnd } from '../base/message-text.ts';
import { command, manualWay, way } from '../base/way-out.ts';
import { type HealthCheck, judgeReading, warning } from './health-check.ts';

const MISSING_MOUNT: HealthCheck<'machine'> = {
  name: 'missing-mount',
  subject: 'machine',
  modes: 'both',
  healthyStateText: 'every disk and file that its containers mount',
  warnsWhen: 'when a disk in `/etc/fstab` for a cache, logs or spilled rows is not mounted',
  failsWhen: 'when a running node lacks its data disk, or a file of `fe_files` or `be_files`',
  whyItMatters:
    'Without its data or a file, the node would not start again. Without another disk, it fills the root disk.',
  advice: manualWay('Mount the disk, or put the file back.', 'mount'),
  judge: ({ address, mounts }) =>
    judgeReading(mounts, `the mounts of ${address}`, ({ missing }) => {
      const worst = missing.find(({ kind }) => kind !== 'scratch') ?? missing[0];
      if (worst === undefined) return null;

      const message = [...new Set(missing.map(mount => mount.message))].join(' ');
      return { level: worst.kind === 'scratch' ? 'warn' : 'fail', message, advice: worst.advice };
    }),
};

const CHANGED_FILE: HealthCheck<'machine'> = {
  name: 'changed-file',
  subject: 'machine',
  modes: 'both',
  healthyStateText: 'the mounted files with which its nodes have started',
  warnsWhen:
    'when a file of `fe_files` or `be_files` has changed on the machine since its node started',
  whyItMatters:
    'The node may still use the old content, such as a certificate that is about to expire.',
  advice: way`Run ${command('restart')}. No deploy restarts a node for this.`,
  judge: ({ address, mounts }) =>
    judgeReading(mounts, `the mounts of ${address}`, ({ changed }) => {
      const services = [...new Set(changed.map(({ service }) => service))];
      const [service] = services;
      if (service === undefined) return null;

      const paths = joinWithAnd([...new Set(changed.map(({ path }) => path))]);
      const restart = command('restart', {
        host: address,
        ...(services.length === 1 && { service }),
      });
      return {
        ...warning(`${paths} on ${address} changed after the start of ${joinWithAnd(services)}.`),
        advice: way`Run ${restart}. No deploy restarts a node for this.`,
      };
    }),
};

export const MOUNT_CHECKS: readonly HealthCheck[] = [MISSING_MOUNT, CHANGED_FILE];
