import { connect } from 'node:net';
import type { Duplex } from 'node:stream';
import { DeployError } from '../../base/error.ts';
import { ALLOW_FORWARDING_HINT } from '../../planner/conditions/network.ts';
import { OnwardFailure } from './jump-host.ts';
import { sshHostName } from './known-hosts.ts';
import { type AttendProxy, FdpassFailure, proxyNameOf, SshProxies } from './proxies.ts';
import { ProxyFailure, type ProxyWait } from './proxy-process.ts';
import {
  BastionError,
  sshCancelledError,
  sshUnreachableError,
  withProblem,
} from './route-failure.ts';
import { isRenamedBySshConfig, type SshDestination, type SshSettings } from './ssh-config.ts';
import { SshSettingsCache } from './ssh-settings-cache.ts';

/** Opens a stream to one SSH server. */
export type SshDialer = () => Promise<Duplex>;

export interface SshRouteRequest extends ProxyWait {
  readonly server: SshDestination & { readonly address?: string };
  /** Opens a stream from the bastion of cluster.yaml to this SSH server; null without a bastion. */
  readonly tunnel: ((host: string, port: number) => Promise<Duplex>) | null;
}

/** The route that cluster.yaml alone describes, or the same to another name and port of the machine. */
export const declaredDialer =
  ({ server, tunnel }: SshRouteRequest, { host, port }: SshDestination = server): SshDialer =>
  async () =>
    tunnel === null ? connect({ host, port }) : tunnel(host, port);

/** Whether another route would change nothing, as when the right machine has refused the login. */
const isFinal = (error: DeployError): boolean =>
  /^E_(AUTH|CANCELLED|HOST_KEY_(UNKNOWN|FORMAT))$/.test(error.problem.code);

type WarningTopic = 'rejected-config' | 'bypassed-route' | 'login-link';

/** The routes to machines that a person's ~/.ssh/config describes. */
export class SshRoutes {
  readonly #proxies: SshProxies;
  readonly #warn: (sentence: string) => void;
  readonly #settings = new SshSettingsCache();
  /** The settings of the machines that were reached only without them. */
  readonly #bypassed = new Set<SshSettings>();
  readonly #warnedTopics = new Set<WarningTopic>();

  constructor(attend: AttendProxy, warn: (sentence: string) => void) {
    this.#proxies = new SshProxies(attend);
    this.#warn = warn;
  }

  /** Warns the person once of each topic, however many machines it concerns. */
  warnOnce(topic: WarningTopic, sentence: string): void {
    if (!this.#warnedTopics.has(topic)) this.#warn(sentence);
    this.#warnedTopics.add(topic);
  }

  async settingsOf(server: SshDestination): Promise<SshSettings> {
    const settings = await this.#settings.get(server);
    if (settings.rejection !== null) {
      this.warnOnce(
        'rejected-config',
        `~/.ssh/config is ignored, because \`ssh\` fails: ${settings.rejection}`,
      );
    }
    return settings;
  }

  /** Names the settings of ~/.ssh/config that `reach` follows to this server; [] if it takes the declared route. */
  async describeRoute({ server, tunnel }: SshRouteRequest): Promise<string[]> {
    const settings = await this.settingsOf(server);
    if (this.#bypassed.has(settings)) return [];

    const proxy = tunnel === null ? proxyNameOf(settings) : null;
    return [
      ...(proxy === null ? [] : [proxy]),
      ...(isRenamedBySshConfig(settings) ? [placeText(settings)] : []),
    ];
  }

  /**
   * Runs `work` over the route of ~/.ssh/config. If that does not lead to the machine, runs it over the declared route.
   * @throws DeployError of the first route, unless only the second has reached the machine
   */
  async reach<T>(request: SshRouteRequest, work: (dial: SshDialer) => Promise<T>): Promise<T> {
    const settings = await this.settingsOf(request.server);
    const hasProxy = request.tunnel === null && proxyNameOf(settings) !== null;
    if ((await this.describeRoute(request)).length === 0) return work(declaredDialer(request));

    try {
      return await (hasProxy
        ? this.#throughProxy(request, settings, work)
        : work(declaredDialer(request, { host: settings.hostName, port: settings.port })));
    } catch (error) {
      if (!(error instanceof DeployError) || isFinal(error)) throw error;

      const failure = isRenamedBySshConfig(settings) ? withHostName(error, settings) : error;
      const result = await work(declaredDialer(request)).catch((secondError: unknown) => {
        const isRouteFailure =
          secondError instanceof DeployError &&
          !/^E_(AUTH|CANCELLED)$/.test(secondError.problem.code);
        throw isRouteFailure ? failure : secondError;
      });

      this.warnOnce(
        'bypassed-route',
        `${failure.message} The machine answers without that setting.`,
      );
      this.#bypassed.add(settings);
      return result;
    }
  }

  async #throughProxy<T>(
    request: SshRouteRequest,
    settings: SshSettings,
    work: (dial: SshDialer) => Promise<T>,
  ): Promise<T> {
    const dial = () =>
      this.#proxies.streamTo(settings, request).catch((error: unknown) => {
        throw error instanceof ProxyFailure ? proxyError(error, request, settings) : error;
      });

    // Open the first stream before the time limit of `work` begins, because the proxy may wait for a person.
    const unusedStreams = [await dial()];
    try {
      return await work(async () => unusedStreams.pop() ?? dial());
    } finally {
      unusedStreams.pop()?.destroy();
    }
  }
}

const placeText = ({ hostName, port }: SshSettings): string => `HostName ${hostName}, Port ${port}`;

const withHostName = (error: DeployError, settings: SshSettings): DeployError =>
  withProblem(error, {
    message: `${error.message} ~/.ssh/config leads to ${placeText(settings)}.`,
  });

function proxyError(
  failure: ProxyFailure,
  { server, signal }: SshRouteRequest,
  settings: SshSettings,
): DeployError {
  const { host, port, address = host } = server;
  if (signal.aborted) return sshCancelledError(address);

  const name = sshHostName(host, port);
  const proxy = `${proxyNameOf(settings)} of ~/.ssh/config`;
  if (failure instanceof OnwardFailure)
    return sshUnreachableError(address, name, `${proxy} says: ${failure.message}`);

  return new BastionError({
    code: 'E_UNREACHABLE',
    host: address,
    step: 'connect',
    message: `Cannot reach ${name} through ${proxy}: ${failure.message}.`,
    hint: proxyHint(failure),
  });
}

function proxyHint(failure: ProxyFailure): string {
  if (failure instanceof FdpassFailure) {
    return 'Give this machine a ProxyJump, or `ProxyUseFdpass no` and a ProxyCommand that carries the data, such as `nc %h %p`.';
  }

  return failure.message.includes('administratively prohibited')
    ? `Let the jump host forward ports. ${ALLOW_FORWARDING_HINT}.`
    : 'Try `ssh` to that machine: it takes the same route. Renew your login to the proxy, or correct ~/.ssh/config.';
}
