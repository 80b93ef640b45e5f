/** Makes hints spell commands as the person has called the program. Import this before any module that has a hint. */

import { spellCommandsWith } from '#compiler/base/command-text.ts';
import { pathAtPrompt } from '#compiler/command/invocation-folder.ts';
import { isCiJob } from './ask.ts';
import { callOfThisProcess, shellOfCall, wordsThatStartProgram } from './program-call.ts';

const call = callOfThisProcess();
const isInOtherCi = isCiJob() && call.env['GITHUB_ACTIONS'] !== 'true';
spellCommandsWith({
  program: wordsThatStartProgram(call),
  shell: shellOfCall(call),
  pathAtPrompt,
  isInOtherCi,
});
