import { shortCommand } from '../base/command-text.ts';
import { ROOT_PASSWORD_VARIABLE } from '../base/password-variables.ts';
import type { Cluster, ContainerFile } from '../model/cluster.ts';
import { markdownCodeSpan } from './escape.ts';

interface ListedSecret {
  /** Names of environment variables, or paths of files. */
  readonly places: readonly string[];
  readonly what: string;
  readonly howToChange: string;
}

const run = (words: string): string => markdownCodeSpan(shortCommand(words));

function passwords({ user, password_env }: Cluster): ListedSecret[] {
  if (password_env === null) return [];

  const ofDeploys = {
    places: [password_env],
    what: `the password of ${markdownCodeSpan(user)}`,
    howToChange: `Run ${run('password')}, then give the variable the new value.`,
  };
  if (user === 'root') return [ofDeploys];

  const what = `the password of \`root\`, which is at first that of ${markdownCodeSpan(user)}`;
  return [
    ofDeploys,
    { places: [ROOT_PASSWORD_VARIABLE], what, howToChange: `Run ${run('password --root')}.` },
  ];
}

function variables({
  hosts,
  registry_login,
  shared_data,
  backup,
  accounts,
  notify,
}: Cluster): ListedSecret[] {
  const thenRun = (words: string): string =>
    `Make a new one, give it to the variable, run ${run(words)}, and revoke the old one.`;

  return [
    {
      places: hosts.flatMap(({ fe }) => Object.values(fe?.secrets ?? {})),
      what: '`fe_secrets`',
      howToChange: thenRun('restart --service starrocks-fe --reason "New secret"'),
    },
    {
      places: hosts.flatMap(({ be }) => be.flatMap(({ secrets }) => Object.values(secrets))),
      what: '`be_secrets`',
      howToChange: thenRun('restart --reason "New secret"'),
    },
    {
      places: Object.values(shared_data?.secrets ?? {}),
      what: '`shared_data.secrets`',
      howToChange: thenRun('deploy'),
    },
    {
      places: Object.values(backup?.secrets ?? {}),
      what: '`backup.secrets`',
      howToChange: `${thenRun('backup')} Keep the old secret key: it decrypts the metadata of older backups.`,
    },
    {
      places: (accounts?.users ?? []).flatMap(({ login }) =>
        'password_env' in login ? login.password_env : [],
      ),
      what: 'the passwords of `accounts.users`',
      howToChange: `Give the variable a new one, and run ${run('deploy')}.`,
    },
    {
      places: registry_login === null ? [] : [registry_login.password_env],
      what: '`images.login`',
      howToChange: 'Change it at the registry, and give it to the variable. No machine keeps it.',
    },
    {
      places: notify === null ? [] : [notify],
      what: 'the webhook of `notify`',
      howToChange: 'Make a new webhook, give its address to the variable, and delete the old one.',
    },
  ];
}

function files({ hosts }: Cluster): ListedSecret[] {
  const pathsOf = (mounted: readonly ContainerFile[]): string[] =>
    mounted.flatMap(({ source, text }) => (text === null ? source : []));
  const nodes = hosts.flatMap(({ fe, be }) => [...(fe === null ? [] : [fe]), ...be]);

  return [
    {
      places: nodes.flatMap(node => pathsOf(node.files)),
      what: '`fe_files` and `be_files`, if they hold keys',
      howToChange: `Replace the file on each machine, and run ${run('restart --reason "New secret"')}.`,
    },
    {
      places: hosts.flatMap(({ monitoring }) => pathsOf(monitoring?.alertmanager_files ?? [])),
      what: '`alertmanager_files`, if they hold keys',
      howToChange:
        'Replace the file, and run `docker restart starrocks-alertmanager` on its machine.',
    },
  ];
}

const SSH_KEY: ListedSecret = {
  places: ['SSH_PRIVATE_KEY'],
  what: 'the SSH key of deploys',
  howToChange: 'Follow "Replace the SSH key when a colleague leaves" in the manual.',
};

/** Returns the section of generated/README.md that lists every secret of cluster.yaml, with the way to change it. */
export function secretsText(cluster: Cluster): string {
  const rows = [SSH_KEY, ...passwords(cluster), ...variables(cluster), ...files(cluster)]
    .filter(({ places }) => places.length > 0)
    .map(({ places, what, howToChange }) => {
      const names = [...new Set(places)].map(place =>
        markdownCodeSpan(place).replaceAll('|', '\\|'),
      );
      return `| ${names.join(', ')} | ${what} | ${howToChange} |`;
    });

  return `When somebody leaves, change each secret that they could read. Change a variable in every shell and on GitHub.

| variable or file | holds | to change it |
|---|---|---|
${rows.join('\n')}

\`cluster.yaml\` does not know the users and catalogs that you have created with SQL. List them with \`SHOW USERS\` and
\`SHOW CATALOGS\`, and change their passwords and keys too.`;
}
