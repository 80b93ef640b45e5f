import type { Problem } from '../error.ts';
import { decideNext } from '../plan/next.ts';
import { buildView, type ClusterView } from '../world/situation.ts';
import type { World } from '../world/world.ts';

/** Remembers the last state of each machine. Without it, a machine that stops answering would seem to need nothing. */
export class LastSeenMachines {
  readonly #hosts: Record<string, World['hosts'][string]> = {};
  readonly #answers: Record<string, World['answers'][string]> = {};

  note({ hosts, answers }: World): void {
    for (const [address, machine] of Object.entries(hosts)) if (machine.known) this.#hosts[address] = machine;
    for (const [key, answer] of Object.entries(answers)) {
      const [address = ''] = key.split('/');
      if (hosts[address]?.known === true) this.#answers[key] = answer;
    }
  }

  /** Returns the declared machines that have answered during this run, and do not now. */
  silentMachines({ desired, world }: ClusterView): readonly string[] {
    return desired.hosts
      .map(({ address }) => address)
      .filter(address => world.hosts[address]?.known === false && this.#hosts[address] !== undefined);
  }

  /** Returns a problem for each silent machine, unless nothing was left to do when these machines last answered. */
  silentMachineProblems(v: ClusterView): readonly Problem[] {
    const silent = this.silentMachines(v);
    if (silent.length === 0) return [];
    const hosts = { ...v.world.hosts, ...this.#hosts };
    const answers = { ...v.world.answers, ...this.#answers };
    if (decideNext(buildView({ ...v, world: { ...v.world, hosts, answers } })).kind === 'done') return [];
    return silent.map(address => {
      const machine = v.world.hosts[address];
      return {
        code: 'E_SSH_TIMEOUT',
        host: address,
        step: null,
        message: `${address} stopped answering before this run was done with it: ${machine?.known === false ? machine.reason : ''}.`,
        hint: 'Check whether the machine is overloaded, and its network. Then deploy again: the run goes on where it ended.',
      };
    });
  }
}
