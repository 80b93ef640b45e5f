import type { HostRow } from '../review/host-rows.ts';

/** A larger drawing is unreadable. */
const MAX_DRAWN_MACHINES = 50;

/** Quotes, brackets and `%%` have a meaning in Mermaid, so no label may contain them. */
const mermaidLabel = (text: string): string => text.replace(/[^A-Za-z0-9 .,:-]/g, '').slice(0, 60);

const MERMAID_CLASSES: Partial<Record<HostRow['change'], string>> = {
  new: 'fresh',
  changed: 'changing',
  gone: 'gone',
  maintenance: 'resting',
};

/** Returns the cluster as a drawing that marks new and changing machines; null if it is too large. */
export function clusterDrawing(hosts: readonly HostRow[]): string[] | null {
  if (hosts.length > MAX_DRAWN_MACHINES) return null;
  return [
    'flowchart LR',
    ...hosts.map((host, at) => {
      const kind = MERMAID_CLASSES[host.change];
      const mark = kind === undefined ? '' : `:::${kind}`;
      const word = host.change === 'unchanged' ? '' : `<br/>${host.change}`;
      return `  h${at}["${mermaidLabel(host.address)}<br/>${mermaidLabel(host.role)}${word}"]${mark}`;
    }),
    ...rowLinks(hosts.length),
    '  classDef fresh stroke:#1a7f37,stroke-width:3px',
    '  classDef changing stroke:#bf8700,stroke-width:3px',
    '  classDef gone stroke:#cf222e,stroke-width:3px,stroke-dasharray:5 5',
    '  classDef resting stroke-dasharray:2 2',
  ];
}

/** Machines per row. Without invisible links between them, Mermaid puts all machines into one column. */
const MACHINES_PER_ROW = 4;

function rowLinks(count: number): string[] {
  const starts = Array.from({ length: Math.ceil(count / MACHINES_PER_ROW) }, (_, at) => at * MACHINES_PER_ROW);
  return starts
    .map(start => Array.from({ length: Math.min(MACHINES_PER_ROW, count - start) }, (_, at) => `h${start + at}`))
    .filter(row => row.length > 1)
    .map(row => `  ${row.join(' ~~~ ')}`);
}
