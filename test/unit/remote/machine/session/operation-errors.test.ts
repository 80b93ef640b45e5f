import { describe, expect, it } from 'vitest';
import { operationError, pullError } from '#deploy/remote/machine/session/operation-errors.ts';
import { Machine } from '../machine.ts';

const made = new Machine('dash', { folder: 'opt' });
made.remove();
const host = { ...made.host, deploy_dir: '/opt/starrocks-ha' };

/** What Docker, Compose, coreutils and the shells of machines print, as they print it. */
const said: readonly (readonly [what: string, text: string, code: string])[] = [
  [
    'a file system that is mounted read-only',
    'mkdir: cannot create directory ‘/opt/starrocks-ha/.staged’: Read-only file system\n/opt/starrocks-ha/.staged cannot be written',
    'E_READ_ONLY',
  ],
  [
    'a full disk',
    'cp: error writing ‘/opt/starrocks-ha/app.env.starrocks-ha-new’: No space left on device',
    'E_DISK_FULL',
  ],
  [
    'a folder that belongs to somebody else',
    'mkdir: cannot create directory ‘/opt/starrocks-ha/.staged’: Permission denied',
    'E_PERMISSION',
  ],
  ['no docker, in dash', 'sh: 214: docker: not found', 'E_DOCKER_MISSING'],
  ['no docker, in bash', 'sh: line 214: docker: command not found', 'E_DOCKER_MISSING'],
  [
    'a Docker that the user may not use',
    'permission denied while trying to connect to the Docker daemon socket at unix:///var/run/docker.sock: Get "http://%2Fvar%2Frun%2Fdocker.sock/v1.47/containers/json": dial unix /var/run/docker.sock: connect: permission denied',
    'E_DOCKER_PERMISSION',
  ],
  [
    'a Docker that is stopped',
    'Cannot connect to the Docker daemon at unix:///var/run/docker.sock. Is the docker daemon running?',
    'E_DOCKER_DOWN',
  ],
  [
    "a full disk of Docker's containers",
    'Error response from daemon: mkdir /srv/docker/overlay2/4f1c-init: no space left on device',
    'E_DISK_FULL',
  ],
  [
    'limits that may not be raised',
    'Error response from daemon: failed to create task for container: failed to create shim task: OCI runtime create failed: runc create failed: unable to start container process: error during container init: error setting rlimits for ready process: error setting rlimit type 7: operation not permitted',
    'E_ULIMIT',
  ],
  [
    'the name of somebody else’s container',
    'Error response from daemon: Conflict. The container name "/starrocks-fe" is already in use by container "4f1c". You have to remove (or rename) that container to be able to reuse that name.',
    'E_NAME_TAKEN',
  ],
];

describe('the error for a failed operation on a machine', () => {
  it.each(said)('has its own code, message and hint for %s', (_what, text, code) => {
    const { problem } = operationError(host, 'activate starrocks-fe', `${text}\n`);
    expect(problem).toMatchObject({ code, host: '127.0.0.77', step: 'activate starrocks-fe' });
    expect([problem.message, problem.hint]).toMatchSnapshot();
    // The machine's own words stay, for whoever knows better.
    expect(problem.detail?.join('\n')).toBe(text);
  });

  it('quotes the last line of output if the cause is not recognised', () => {
    const { problem } = operationError(
      host,
      'uploading files',
      'tar: Unexpected EOF in archive\nthe upload cannot be unpacked\n',
    );
    expect(problem).toMatchObject({
      code: 'E_OPERATION',
      message: 'Uploading files failed on 127.0.0.77: the upload cannot be unpacked.',
    });
  });
});

const saidByPulls: typeof said = [
  [
    'a registry that no name leads to',
    'Error response from daemon: Get "https://registry.example.com/v2/": dial tcp: lookup registry.example.com: no such host',
    'E_REGISTRY',
  ],
  [
    'a registry that does not answer',
    'Error response from daemon: Get "https://registry.example.com/v2/": net/http: TLS handshake timeout',
    'E_REGISTRY',
  ],
  [
    'a registry that counts the pulls',
    'Error response from daemon: toomanyrequests: You have reached your unauthenticated pull rate limit. https://www.docker.com/increase-rate-limit',
    'E_PULL_LIMIT',
  ],
  [
    'an image that the registry lacks',
    'Error response from daemon: manifest for starrocks/fe-ubuntu:3.3.99 not found: manifest unknown',
    'E_IMAGE',
  ],
  [
    'an image that takes too long',
    'E_PULL_SLOW starrocks/fe-ubuntu:3.3.18 did not arrive within 1800 s',
    'E_PULL_SLOW',
  ],
  [
    'a firewall that drops packets',
    'Error response from daemon: Get "https://registry.example.com/v2/": net/http: request canceled while waiting for connection (Client.Timeout exceeded while awaiting headers)',
    'E_REGISTRY',
  ],
  [
    'a proxy that is away',
    'Error response from daemon: Get "https://registry.example.com/v2/": proxyconnect tcp: dial tcp 10.0.0.9:3128: connect: connection refused',
    'E_REGISTRY',
  ],
  [
    'a proxy that wants a login',
    'Error response from daemon: Get "https://registry.example.com/v2/": Proxy Authentication Required',
    'E_REGISTRY',
  ],
  [
    'an unknown certificate',
    'Error response from daemon: Get "https://registry.example.com/v2/": tls: failed to verify certificate: x509: certificate signed by unknown authority',
    'E_REGISTRY',
  ],
  [
    'a full disk of containerd',
    'failed to extract layer: write /var/lib/containerd/io.containerd.snapshotter.v1.overlayfs/snapshots/7/fs/opt/x: no space left on device',
    'E_DISK_FULL',
  ],
  [
    'a full disk, with only a path in the image',
    'failed to register layer: write /opt/starrocks/be/lib/starrocks_be: no space left on device',
    'E_DISK_FULL',
  ],
  [
    'an error that is not about deploy_dir',
    'failed to register layer: lsetxattr security.capability /usr/bin/ping: operation not permitted',
    'E_OPERATION',
  ],
];

describe('the error for a failed pull', () => {
  it.each(saidByPulls)('has its own code, message and hint for %s', (_what, text, code) => {
    const { problem } = pullError(host, 'pulling the image', `${text}\n`);
    expect(problem).toMatchObject({ code, detail: [text] });
    expect(problem.message).not.toContain(host.deploy_dir);
    expect([problem.message, problem.hint]).toMatchSnapshot();
  });
});
