import { groupBy } from '../group-by.ts';
import type { Node, View } from '../world/situation.ts';
import { current, reachable, running, staleFiles } from '../world/situation.ts';
import type { Next, Step } from '../world/step.ts';
import type { HostWorld } from '../world/world.ts';
import { staleUnderNobody } from './live.ts';
import { machineStep, pull, stage, wave } from './rule.ts';
import { keepsDefinition } from './upgrade.ts';

/** Uploads files and pulls images everywhere before the first node stops, so that a failure takes no service down. */
export function prepare(v: View): Next | null {
  const chosen = [...v.frontends, ...v.backends].filter(reachable);
  const hosts = new Set(chosen.filter(node => lacksSomething(v, node)).map(node => node.host));
  if (hosts.size === 0) return null;
  const there = groupBy(chosen, node => node.host.address);
  const steps = v.desired.hosts.flatMap((host): Step[] => {
    const nodes = there.get(host.address) ?? [];
    const machine = nodes[0]?.machine;
    if (machine === null || machine === undefined || !hosts.has(host)) return [];
    const stale = staleFiles(host, machine);
    const starting = nodes.filter(node => startsAnew(v, node));
    const images = [...new Set(starting.map(node => node.service.image))].filter(image => !machine.images[image]);
    const upload = nodes.some(node => needsUpload(v, node, machine));
    if (images.length === 0 && !upload) return [];
    const reasons = [
      ...(upload ? [stale.length === 1 ? '1 file differs' : `${stale.length} files differ`] : []),
      ...images.map(image => `${image} is missing`),
    ];
    const operations = [...(upload ? [stage(host)] : []), ...images.map(image => pull(host, image))];
    return [machineStep(host.address, 'prepare', reasons.join(', '), operations)];
  });
  return wave('upload the files and pull the images', steps);
}

/** This run may start the node, or restart it. */
const startsAnew = (v: View, node: Node): boolean => !keepsDefinition(v, node) && !(current(node) && running(node));

function lacksSomething(v: View, node: Node): boolean {
  const { machine, service } = node;
  if (machine === null) return false;
  return (startsAnew(v, node) && !machine.images[service.image]) || needsUpload(v, node, machine);
}

/** Whether this node starts with files that the machine lacks, or files differ there that need no restart. */
function needsUpload(v: View, node: Node, machine: HostWorld): boolean {
  const { host } = node;
  if (machine.staged.includes(host.digest)) return false;
  if (!startsAnew(v, node)) return staleUnderNobody(v, host, machine).length > 0;
  return !current(node) || staleFiles(host, machine).length > 0;
}
