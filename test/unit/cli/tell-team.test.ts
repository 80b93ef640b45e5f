import { execFile } from 'node:child_process';
import { expect, it, onTestFinished } from 'vitest';
import { ChatServer } from '../../chats/server.ts';
import { Project } from '../../e2e/project.ts';
import { program } from '../../program.ts';

it('a timer whose run cannot start tells the team, and commands that only read do not', async () => {
  await using chats = await ChatServer.start();
  chats.secret = 'SECsesame';
  const project = new Project('');
  onTestFinished(() => project.remove());
  project.compile(`cluster: shop
starrocks: { version: 4.1.8 }
master_host: 127.0.0.241
hosts: [127.0.0.241, 127.0.0.242, 127.0.0.243]
notify: TEAM_WEBHOOK
`);
  const env = {
    PATH: process.env['PATH'],
    HOME: project.folder,
    SSH_PRIVATE_KEY_COMMAND: 'exit 4',
    TEAM_WEBHOOK_COMMAND: `echo '${chats.addressOf('dingtalk')}#SECsesame'`,
  };
  const exitCodeOf = (line: string) =>
    new Promise(resolve =>
      execFile(
        process.execPath,
        [...program(), ...line.split(' ')],
        { cwd: project.folder, env },
        error => resolve(error?.code),
      ),
    );

  for (const line of ['status', 'backup --list', 'deploy --dry-run', 'backup', 'drift'])
    expect(await exitCodeOf(line), line).toBe(1);

  expect(chats.texts.map(text => text.split('\n')[1])).toEqual(
    ['backup', 'drift'].map(verb =>
      expect.stringMatching(`${verb} failed. E_SECRET_MISSING.*exit code 4`),
    ),
  );
});
