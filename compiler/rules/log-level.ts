import type { SourceFinding } from '../diagnostics/finding.ts';
import { type ConfLines, confValueText } from '../schema/settings.ts';
import type { ClusterDraft } from './draft.ts';
import { checkEachHost } from './each-host.ts';

/** The log levels of an FE and of a BE (Log4jConfig.java, logconfig.cpp). Neither starts with any other level. */
const FE_LOG_LEVELS = ['DEBUG', 'INFO', 'WARN', 'ERROR', 'FATAL'];
const BE_LOG_LEVELS = ['INFO', 'WARNING', 'ERROR', 'FATAL'];

/** Refuses a log level that only the other kind of node knows: `WARN` is for FEs, and `WARNING` for BEs. */
export const checkLogLevel = (draft: ClusterDraft): SourceFinding[] =>
  checkEachHost(draft, ({ fe_conf, be_conf }) => [
    ...checkLevelLines(fe_conf, 'FE', FE_LOG_LEVELS),
    ...checkLevelLines(be_conf, 'BE', BE_LOG_LEVELS),
  ]);

const checkLevelLines = (lines: ConfLines, node: 'FE' | 'BE', levels: readonly string[]): SourceFinding[] =>
  lines.flatMap((line): SourceFinding[] => {
    const written = confValueText(line.value);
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
