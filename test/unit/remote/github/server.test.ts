import { describe, expect, it } from 'vitest';
import { apiUrlOfServer, gitUrlHost, tokenForServer } from '#deploy/remote/github/server.ts';

it.each([
  ['https://github.com/acme/infra.git', 'github.com'],
  ['git@github.com:acme/infra.git\n', 'github.com'],
  ['ssh://git@ssh.github.com:443/acme/infra.git', 'github.com'],
  ['git+ssh://git@github.com/acme/infra.git#1a2b', 'github.com'],
  ['https://ann:secret@ghe.example:8443/acme/infra', 'ghe.example:8443'],
  ['ssh://git@ghe.example:2222/acme/infra', 'ghe.example'],
  ['git@GHE.example:acme/infra.git', 'ghe.example'],
  ['/srv/git/infra.git', null],
  ['file:///srv/git/infra.git', null],
  ['C:\\git\\infra', null],
  ['', null],
])('the host of the git URL %j is %j', (url, host) => {
  expect(gitUrlHost(url)).toBe(host);
});

const run = {
  GITHUB_SERVER_URL: 'https://ghe.example',
  GITHUB_API_URL: 'https://ghe.example/api/v3',
  GITHUB_TOKEN: 'own',
};

describe('a GitHub token', () => {
  it('is used only for the server that it belongs to', () => {
    expect(tokenForServer('github.com', run)).toBeNull();
    expect(tokenForServer('ghe.example', run)).toBe('own');
    const terminal = { GH_TOKEN: 'of github.com', GH_ENTERPRISE_TOKEN: 'of a server' };
    expect(tokenForServer('github.com', terminal)).toBe('of github.com');
    expect(tokenForServer('ghe.example', terminal)).toBe('of a server');
    expect(tokenForServer('github.com', { GH_ENTERPRISE_TOKEN: 'of a server' })).toBeNull();
  });
});

describe('the GitHub API URL', () => {
  it.each([
    ['github.com', {}, 'https://api.github.com'],
    ['acme.ghe.com', {}, 'https://api.acme.ghe.com'],
    ['ghe.example', {}, 'https://ghe.example/api/v3'],
    ['ghe.example', run, 'https://ghe.example/api/v3'],
    // A workflow on another server looks for releases of a project on github.com.
    ['github.com', run, 'https://api.github.com'],
  ])('for %s points to that same server', (host, env, api) => {
    expect(apiUrlOfServer(host, env)).toBe(api);
  });
});
