/** Writes the completion script of each shell. No script starts this program, so a tab costs no time. */
import { shellLine, shellQuote } from '#compiler/base/shell-words.ts';
import type { CompletedCommand, CompletedOption } from './completion-words.ts';

type Commands = readonly CompletedCommand[];

const flagsOf = (options: readonly CompletedOption[], ...values: CompletedOption['value'][]) =>
  options.flatMap(({ flag, value }) => (values.includes(value) ? flag : [])).join(' ');

/** Needs no package bash-completion. The bash 3.2 of macOS lacks `compopt`, and so offers files after any option. */
function bashScript(commands: Commands): string {
  const cases = commands.map(({ name, options, choices, takesPaths }) => {
    const variables = {
      flags: flagsOf(options, 'none', 'text', 'path'),
      before_text: flagsOf(options, 'text'),
      before_path: flagsOf(options, 'path'),
      choices: choices.join(' '),
      takes_paths: takesPaths ? 'yes' : '',
    };
    const assignments = Object.entries(variables).map(
      ([variable, words]) => `${variable}=${shellQuote(words)}`,
    );
    return `      ${name}) ${assignments.join(' ')} ;;`;
  });

  return `_starrocks_ha() {
  local word=$2 previous=$3 flags='' before_text='' before_path='' choices='' takes_paths=''
  # bash splits --plan=FILE into three words.
  [[ $previous != = ]] || previous=\${COMP_WORDS[COMP_CWORD - 2]}

  if ((COMP_CWORD == 1)); then
    flags='--help --version' choices=${shellQuote(commands.map(({ name }) => name).join(' '))}
  else
    case \${COMP_WORDS[1]} in
${cases.join('\n')}
    esac
  fi

  # Without a reply, bash completes paths.
  COMPREPLY=()
  if [[ " $before_path " == *" $previous "* ]]; then return 0; fi
  if [[ " $before_text " != *" $previous "* ]]; then
    if [[ -n $takes_paths && $word != -* ]]; then return 0; fi
    if [[ $word == -* || -z $choices ]]; then choices=$flags; fi
    COMPREPLY=($(compgen -W "$choices" -- "$word"))
  fi
  compopt +o default 2>/dev/null || :
}
complete -o default -F _starrocks_ha starrocks-ha
`;
}

function zshOptionSpec({ flag, summary, value }: CompletedOption): string {
  const description = `[${summary.replace(/[\\[\]]/g, '\\$&')}]`;
  if (value === 'none') return `${flag}${description}`;
  return `*${flag}=${description}:value:${value === 'path' ? '_files' : ' '}`;
}

function zshArgumentSpecs({ choices, takesPaths }: CompletedCommand): string[] {
  if (choices.length > 0) return [`1:argument:(${choices.join(' ')})`];
  return [`*:argument:${takesPaths ? '_files' : '_nothing'}`];
}

/** Works both with `source` and as the file `_starrocks-ha` in `fpath`. */
function zshScript(commands: Commands): string {
  const entries = commands.map(({ name, summary }) => shellQuote(`${name}:${summary}`));
  const cases = commands.map(command => {
    const specs = [...command.options.map(zshOptionSpec), ...zshArgumentSpecs(command)];
    return `    ${command.name}) _arguments -S : ${specs.map(shellQuote).join(' ')} ;;`;
  });

  return `#compdef starrocks-ha
_starrocks-ha() {
  if ((CURRENT == 2)); then
    local -a entries=(
      ${entries.join('\n      ')}
    )
    _describe command entries
    return
  fi

  shift words
  ((CURRENT--))
  case $words[1] in
${cases.join('\n')}
  esac
}

if [[ $funcstack[1] == _starrocks-ha ]]; then
  _starrocks-ha "$@"
else
  (($+functions[compdef])) || { autoload -Uz compinit && compinit; }
  compdef _starrocks-ha starrocks-ha
fi
`;
}

const FISH_VALUE_FLAGS = { none: [], text: ['-x'], path: ['-r', '-F'] } as const;

function fishScript(commands: Commands): string {
  const rule = (condition: string, ...words: readonly string[]): string =>
    shellLine(['complete', '-c', 'starrocks-ha', '-n', condition, ...words]);

  const rules = commands.flatMap(({ name, summary, options, choices, takesPaths }) => {
    const inCommand = `__starrocks_ha_runs ${name}`;
    return [
      rule('__fish_use_subcommand', '-a', name, '-d', summary),
      ...options.map(({ flag, summary: text, value }) =>
        rule(inCommand, '-l', flag.slice(2), ...FISH_VALUE_FLAGS[value], '-d', text),
      ),
      ...(choices.length > 0 ? [rule(inCommand, '-a', choices.join(' '))] : []),
      ...(takesPaths ? [rule(inCommand, '-F')] : []),
    ];
  });

  return `function __starrocks_ha_runs
    set -l words (commandline -opc)
    test "$words[2]" = $argv[1]
end
complete -c starrocks-ha -f
${rules.join('\n')}
`;
}

export const COMPLETION_SCRIPTS = { bash: bashScript, zsh: zshScript, fish: fishScript } as const;

export type CompletedShell = keyof typeof COMPLETION_SCRIPTS;
