import { type RemedyPhrase, revertKey } from '#compiler/base/way-out.ts';
import { type BePortName, type FePortName, fePortNames } from '#compiler/ports/names.ts';

type PortName = FePortName | BePortName;

/** Deleting the new port's line is not enough, because a node without one keeps the port that generated/ has. */
export function howToPutPortBack(name: PortName, port: number | null): string {
  const line = port === null ? `it as \`${name}\`` : `\`${name}: ${port}\``;
  const block = fePortNames.some(fePortName => fePortName === name) ? 'defaults.ports' : 'ports';
  return `put the old port back by writing ${line} under \`${block}\``;
}

export const oldPort = (name: PortName, port: number): RemedyPhrase =>
  revertKey(`ports.${name}`, howToPutPortBack(name, port));
