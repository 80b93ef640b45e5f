import { runVerb, type VerbInput } from '../dispatch.ts';
import type { ColourMode } from '../report/colour.ts';
import { liveProgress, type ProgressView, plainProgress } from '../report/progress.ts';
import type { RunReport } from '../report/run-report.ts';
import { isFailedOutcome } from '../report/verdict.ts';
import { trackProgress } from '../run/telling.ts';
import type { Verb } from '../verbs.ts';
import { hideDuringQuestions } from './ask.ts';
import { loadUserKeys } from './own-keys.ts';
import { askNewPassword, askStarRocksPassword } from './own-password.ts';
import { hostsInOption } from './site.ts';

/** The options of all verbs, as commander parses them. */
export interface TerminalOptions {
  readonly generated: string;
  readonly cluster: string;
  readonly knownHosts: string;
  readonly identity?: string;
  readonly hosts?: string;
  readonly json?: boolean;
  readonly dryRun?: boolean;
  readonly checkWrites?: boolean;
  readonly service?: string;
  readonly reason?: string;
  readonly timeouts?: string;
  /** `reboot`: a shell command for each machine. */
  readonly before?: string;
  /** Everything that is known of the run, and not only what fits on a screen. */
  readonly details?: boolean;
  /** The same, with every column of the cluster's rows. */
  readonly wide?: boolean;
  /** Nobody is asked before something changes. */
  readonly yes?: boolean;
  /** Name of the environment variable with root's new password. */
  readonly newPasswordEnv?: string;
  /** `restore`: what to restore, and the name of the backup. */
  readonly what?: string;
  readonly from?: string;
  readonly task?: VerbInput['task'];
  /** `backup` and `restore`: only these databases. */
  readonly databases?: string;
  /** `backup`: test a restore of the newest backup, and make no new one. */
  readonly prove?: boolean;
}

const FRAMES_MS = 200;

export const terminalColour = (): ColourMode => (process.stdout.isTTY && !process.env['NO_COLOR'] ? 'always' : 'never');

/** Runs with progress on standard error; Ctrl-C ends it cleanly. */
export async function runWithProgress(mode: Verb, options: TerminalOptions, approved = ''): Promise<RunReport> {
  const view = progressView(terminalColour());
  hideDuringQuestions(() => view.hide());
  const ticking = setInterval(() => view.tick(), FRAMES_MS);
  const cancel = new AbortController();
  const stop = () => {
    view.print('cancelled: no new step starts, and running steps have a few seconds to finish');
    cancel.abort();
  };
  process.once('SIGINT', stop).once('SIGTERM', stop);
  try {
    const input = {
      ...(await verbInputFromOptions(mode, options)),
      approved,
      password: await askStarRocksPassword(mode, options),
    };
    return await runVerb(input, { env: process.env, onProgress: trackProgress(view), signal: cancel.signal });
  } finally {
    hideDuringQuestions(() => () => undefined);
    view.done();
    clearInterval(ticking);
    process.removeListener('SIGINT', stop).removeListener('SIGTERM', stop);
  }
}

export async function verbInputFromOptions(mode: Verb, options: TerminalOptions): Promise<VerbInput> {
  return {
    mode,
    generated: options.generated,
    clusterFile: options.cluster,
    knownHosts: options.knownHosts,
    credentials: await loadUserKeys(options.identity),
    password: null,
    token: null,
    hosts: hostsInOption(options),
    service: options.service ?? '',
    reason: options.reason ?? '',
    approved: '',
    dryRun: options.dryRun === true,
    checkWrites: options.checkWrites === true,
    parallelism: 32,
    timeouts: options.timeouts ?? '',
    before: options.before ?? '',
    databases: options.databases ?? '',
    from: options.from ?? '',
    what: options.what ?? '',
    task: options.task,
    prove: options.prove === true,
    getNewPassword: async () => ({
      variable: options.newPasswordEnv ?? null,
      value: await askNewPassword(options.generated, options.newPasswordEnv),
    }),
  };
}

export const exitCodeOfReport = ({ outcome }: RunReport): number =>
  isFailedOutcome(outcome) ? 1 : outcome === 'differs' ? 2 : 0;

function progressView(colour: ColourMode): ProgressView {
  const { stderr } = process;
  const write = (text: string) => void stderr.write(text);
  if (!stderr.isTTY) return plainProgress({ write });
  // A terminal of unknown size reports 0.
  const size = () => ({ columns: stderr.columns || 80, rows: stderr.rows || 24 });
  return liveProgress({ write, size, now: () => performance.now(), colour });
}
