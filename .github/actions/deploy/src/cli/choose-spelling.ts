/** Makes hints spell commands as the person has called the program. Import this before any module that has a hint. */
import { pathAtPrompt } from '#compiler/command/invocation-folder.ts';
import { spellCommandsWith } from '#compiler/diagnostics/command-text.ts';
import { callOfThisProcess, shellOfCall, wordsThatStartProgram } from './program-call.ts';

const call = callOfThisProcess();
spellCommandsWith({ program: wordsThatStartProgram(call), shell: shellOfCall(call), pathAtPrompt });
