import type { Finding } from '../diagnostics/finding.ts';
import { type Lines, valueText } from '../schema/settings.ts';
import type { Draft } from './draft.ts';
import { checkEachHost } from './each-host.ts';

/** The log levels of an FE and of a BE (Log4jConfig.java, logconfig.cpp). Neither starts with any other level. */
const ofFe = ['DEBUG', 'INFO', 'WARN', 'ERROR', 'FATAL'];
const ofBe = ['INFO', 'WARNING', 'ERROR', 'FATAL'];

/** Refuses a log level that only the other kind of node knows: `WARN` is for FEs, and `WARNING` for BEs. */
export const checkLogLevel = (draft: Draft): Finding[] =>
  checkEachHost(draft, ({ fe_conf, be_conf }) => [
    ...checkLines(fe_conf, 'FE', ofFe),
    ...checkLines(be_conf, 'BE', ofBe),
  ]);

const checkLines = (lines: Lines, node: 'FE' | 'BE', levels: readonly string[]): Finding[] =>
  lines.flatMap((line): Finding[] => {
    const written = valueText(line.value);
    if (line.name !== 'sys_log_level' || levels.includes(written.toUpperCase())) return [];
    const meant = levels.find(level => level.startsWith('WARN') && /^warn(ing)?$/i.test(written));
    return [
      {
        code: 'E_FORMAT',
        at: line.value.at,
        message: `\`${written}\` is not a log level of ${node === 'FE' ? 'an FE' : 'a BE'}, which would not start.`,
        hint: meant === undefined ? `Write \`${levels.join('`, `')}\`.` : `Write \`${meant}\`.`,
      },
    ];
  });
