/** Who the operators are, and whether the privileged files need their review. */

import { posix } from 'node:path';
import { spellCommand } from '#compiler/base/command-text.ts';
import { nullOnDeployError } from '../../base/error.ts';
import { adviceFix, lineFix, type MachineCheck } from '../../diagnose/machine-checks.ts';
import type { GitHub } from '../../remote/github/client.ts';
import { isAdministrator } from '../../remote/github/repository-features.ts';
import {
  type CodeOwnersFile,
  codeOwnersFixCommand,
  codeOwnersGap,
  codeOwnersGapClause,
  readCodeOwnersGap,
} from '../../remote/repository/code-owners.ts';
import {
  humanOperators,
  isNamedLikeOperators,
  OPERATORS_FILE,
  type Operators,
  parseOperators,
  readOperators,
} from '../../remote/repository/operators.ts';
import { CODE_OWNERS_FILES } from '../../remote/repository/privileged-files.ts';
import { HERE } from '../../report/doctor-report.ts';
import { ADD_OPERATOR_FIX } from './commands.ts';
import { checkSetting, type SettingJudgement } from './setting-check.ts';

const OPERATORS_CHECK = `file ${OPERATORS_FILE}`;
const CODE_OWNERS_CHECK = 'file CODEOWNERS';

async function fetchFileOfMain(github: GitHub, path: string): Promise<Buffer | null> {
  const content = (await github.find<{ readonly content?: string }>(`contents/${path}?ref=main`))
    ?.content;
  return content === undefined ? null : Buffer.from(content, 'base64');
}

/** Returns null if nobody has tried to write a list. @throws GitHubError */
async function fetchOperators(github: GitHub): Promise<Operators | null> {
  const content = await fetchFileOfMain(github, OPERATORS_FILE);
  if (content !== null) return parseOperators(content);

  const folder = posix.dirname(OPERATORS_FILE);
  const entries = await github.find<readonly { readonly name: string }[]>(
    `contents/${folder}?ref=main`,
  );
  const misnamed = entries?.find(({ name }) => isNamedLikeOperators(name));
  return misnamed === undefined
    ? null
    : { logins: [], ignoredLines: [], misnamedFile: `${folder}/${misnamed.name}` };
}

/** @param ifMissing `fail` if nothing else limits who can change the cluster */
export const checkOperatorsOnMain = (
  github: GitHub,
  ifMissing: 'warn' | 'fail',
): Promise<MachineCheck> =>
  checkSetting(OPERATORS_CHECK, ADD_OPERATOR_FIX, async () => {
    const operators = await fetchOperators(github);
    if (operators !== null) return judgeOperators(operators);

    const danger = ifMissing === 'fail' ? 'everybody with write access can deploy, and ' : '';
    return [ifMissing, `is not on main, so ${danger}a failure mentions nobody`];
  });

function judgeOperators({ logins, ignoredLines, misnamedFile }: Operators): SettingJudgement {
  if (misnamedFile !== undefined)
    return [
      'fail',
      `is not a file, and ${misnamedFile} is not read, so nobody can deploy`,
      adviceFix(`Rename it to ${OPERATORS_FILE}, in lower case and without an extension.`),
    ];
  if (ignoredLines.length > 0)
    return [
      logins.length === 0 ? 'fail' : 'warn',
      `has lines that allow nobody: ${ignoredLines.join(', ')}`,
      adviceFix('Write only user names: no teams, and no e-mail addresses.'),
    ];
  return logins.length === 0
    ? ['fail', 'lists no user, so nobody can deploy']
    : ['ok', `lists ${logins.join(', ')}`];
}

/** Checks CODEOWNERS. Returns [] while there is no list, because the command that begins the list also writes this file. */
export async function checkCodeOwnersOnMain(github: GitHub): Promise<MachineCheck[]> {
  const operators = await nullOnDeployError(fetchOperators(github));
  if (operators === null || operators.logins.length === 0) return [];
  return [
    await checkSetting(CODE_OWNERS_CHECK, lineFix(spellCommand('compile')), () =>
      judgeCodeOwners(github, operators),
    ),
  ];
}

async function judgeCodeOwners(github: GitHub, operators: Operators): Promise<SettingJudgement> {
  const [first, ...otherOperators] = humanOperators(operators);
  if (first === undefined)
    return ['warn', 'can name nobody, because all operators are bots', ADD_OPERATOR_FIX];

  const gap = codeOwnersGap(operators, await fetchCodeOwners(github));
  if (gap !== null)
    return [
      'warn',
      codeOwnersGapClause(gap),
      { todo: 'Run this, and commit the result to main.', command: codeOwnersFixCommand(gap) },
    ];

  const { errors = [] } = (await github.find<CodeOwnersErrors>('codeowners/errors?ref=main')) ?? {};
  const [error] = errors;
  if (error !== undefined)
    return [
      'warn',
      `has lines that GitHub rejects: ${error.kind} in line ${error.line} of ${error.path}`,
      adviceFix(`Each operator needs write access. Remove the others from ${OPERATORS_FILE}.`),
    ];
  if (otherOperators.length > 0) return ['ok', 'names the operators'];

  // GitHub does not document this case, and the reports of its users differ. So assume the worse one.
  const danger = `names only ${first}. GitHub may ask no code owner to review a pull request of ${first}, so another writer could push a program to it, approve it and merge it`;
  const advice = 'List a second operator, or give nobody else write access';
  return (await isAdministrator(github, first))
    ? ['warn', danger, adviceFix(`${advice}.`)]
    : [
        'warn',
        danger,
        adviceFix(`${advice} and make ${first} an administrator, who can merge without a review.`),
      ];
}

interface CodeOwnersErrors {
  readonly errors?: readonly {
    readonly kind: string;
    readonly line: number;
    readonly path: string;
  }[];
}

async function fetchCodeOwners(github: GitHub): Promise<CodeOwnersFile | null> {
  for (const path of CODE_OWNERS_FILES) {
    const content = await fetchFileOfMain(github, path);
    if (content !== null) return { path, text: content.toString() };
  }
  return null;
}

/** Returns what is wrong with the list and with CODEOWNERS in a checkout. It needs no token. */
export function checkOperatorsInCheckout(top: string): MachineCheck[] {
  const operators = readOperators(top);
  const gap = readCodeOwnersGap(top);

  const checks: MachineCheck[] = [];
  if (operators !== null) {
    const [level, seen, fix = ADD_OPERATOR_FIX] = judgeOperators(operators);
    // A deploy from a terminal does not need the list, so nothing here fails.
    if (level !== 'ok')
      checks.push({ host: HERE, check: OPERATORS_CHECK, level: 'warn', seen, fix });
  }
  if (gap !== null)
    checks.push({
      host: HERE,
      check: CODE_OWNERS_CHECK,
      level: 'warn',
      seen: codeOwnersGapClause(gap),
      fix: lineFix(codeOwnersFixCommand(gap)),
    });
  return checks;
}
