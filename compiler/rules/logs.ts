import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { type ConfLine, type ConfLines, confValueText } from '../schema/settings.ts';
import { checkEachHost, type UnvalidatedCluster } from './unvalidated-cluster.ts';

/** The log levels of an FE and of a BE (Log4jConfig.java, logconfig.cpp). Neither starts with any other level. */
const FE_LOG_LEVELS = ['DEBUG', 'INFO', 'WARN', 'ERROR', 'FATAL'];
const BE_LOG_LEVELS = ['INFO', 'WARNING', 'ERROR', 'FATAL'];

/** Refuses a log level that only the other kind of node knows: `WARN` is for FEs, and `WARNING` for BEs. */
export const checkLogLevel = (draft: UnvalidatedCluster): ClusterYamlFinding[] =>
  checkEachHost(draft, ({ fe_conf, be_conf }) => [
    ...checkLevelLines(fe_conf, 'FE', FE_LOG_LEVELS),
    ...checkLevelLines(be_conf, 'BE', BE_LOG_LEVELS),
  ]);

const checkLevelLines = (
  lines: ConfLines,
  node: 'FE' | 'BE',
  levels: readonly string[],
): ClusterYamlFinding[] =>
  lines.flatMap((line): ClusterYamlFinding[] => {
    const written = confValueText(line.value);
    if (line.name !== 'sys_log_level' || levels.includes(written.toUpperCase())) return [];

    const intended = levels.find(
      level => level.startsWith('WARN') && /^warn(ing)?$/i.test(written),
    );
    return [
      {
        code: 'E_FORMAT',
        at: line.value.at,
        message: `\`${written}\` is not a log level of ${node === 'FE' ? 'an FE' : 'a BE'}, which would not start.`,
        hint:
          intended === undefined ? `Write \`${levels.join('`, `')}\`.` : `Write \`${intended}\`.`,
      },
    ];
  });

interface LogSettingForm {
  readonly pattern: RegExp;
  /** The valid values in words, for the message "KEY must be …". */
  readonly validValuesText: string;
  readonly example: string;
}

/**
 * The valid forms of an FE's log retention settings. With an invalid roll interval an FE does not start, and with an
 * invalid age it writes no log file (Log4jConfig.java).
 */
const FE_RETENTION_FORMS: readonly (readonly [keys: RegExp, form: LogSettingForm])[] = [
  [
    /_log_delete_age$/,
    {
      pattern: /^(?=\d)(\d{1,5}d)?(\d{1,5}h)?(\d{1,5}m)?(\d{1,5}s)?$/i,
      validValuesText: 'a time in days or hours',
      example: '7d',
    },
  ],
  [
    /_log_roll_interval$/,
    { pattern: /^(DAY|HOUR)$/i, validValuesText: '`DAY` or `HOUR`', example: 'DAY' },
  ],
  [
    /log_roll_(num|size_mb)$/,
    { pattern: /^[1-9]\d{0,6}$/, validValuesText: 'a number above 0', example: '10' },
  ],
];

/** The valid values of a BE's `sys_log_roll_mode`. A BE exits at startup with any other (logconfig.cpp). */
const BE_ROLL_MODE_FORM: LogSettingForm = {
  pattern: /^(TIME-DAY|TIME-HOUR|SIZE-MB-[1-9]\d{0,8})$/,
  validValuesText: '`TIME-DAY`, `TIME-HOUR` or `SIZE-MB-` with a number',
  example: 'SIZE-MB-512',
};

/** Checks how long the logs stay, and warns where a setting has no effect. */
export const checkLogRetention = (draft: UnvalidatedCluster): ClusterYamlFinding[] =>
  checkEachHost(draft, ({ fe_conf, be_conf }) => [
    ...checkFeRetention(fe_conf),
    ...checkBeRetention(be_conf),
  ]);

const checkFeRetention = (lines: ConfLines): ClusterYamlFinding[] =>
  lines.flatMap(line => {
    if (line.name === 'sys_log_roll_mode')
      return [
        noEffectWarning(
          line,
          'an FE does not read it',
          'Write `log_roll_size_mb` or `sys_log_roll_interval`.',
        ),
      ];

    const [, form] = FE_RETENTION_FORMS.find(([keys]) => keys.test(line.name)) ?? [];
    return form === undefined ? [] : checkForm(line, form);
  });

const checkBeRetention = (lines: ConfLines): ClusterYamlFinding[] =>
  lines.flatMap(line => {
    if (line.name === 'sys_log_roll_mode') return checkForm(line, BE_ROLL_MODE_FORM);
    return /^sys_log_(roll_interval|delete_age)$/.test(line.name)
      ? [
          noEffectWarning(
            line,
            'a BE does not read it',
            'Write `sys_log_roll_mode` or `sys_log_roll_num`.',
          ),
        ]
      : [];
  });

function checkForm(
  line: ConfLine,
  { pattern, validValuesText, example }: LogSettingForm,
): ClusterYamlFinding[] {
  const text = confValueText(line.value);
  if (pattern.test(text)) return [];

  return [
    {
      code: 'E_FORMAT',
      at: line.value.at,
      message: `\`${line.name}\` must be ${validValuesText}, but is \`${text}\`.`,
      hint: `For example \`${line.name}: ${example}\`.`,
    },
  ];
}

const noEffectWarning = (
  { name, key }: ConfLine,
  why: string,
  hint: string,
): ClusterYamlFinding => ({
  code: 'W_CONF_KEY',
  at: key,
  message: `\`${name}\` has no effect: ${why}.`,
  hint,
});
