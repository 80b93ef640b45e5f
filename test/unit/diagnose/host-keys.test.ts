import { describe, expect, it } from 'vitest';
import { untrustedHostNames } from '#deploy/diagnose/host-keys.ts';
import { parseKnownHosts } from '#deploy/remote/ssh/known-hosts.ts';
import { cluster } from '../planner/plan/worlds.ts';

const key = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIBJLpWmIUvpXNlKfVTDjLVTJvWBqb+vDRmUjm3PMmEzX';
const desired = cluster([{}, {}, { maintenance: true }]);

describe('the list of machines without a trusted SSH host key', () => {
  it('has every machine that is not in maintenance when known_hosts is empty', () => {
    expect(untrustedHostNames(desired, [])).toEqual(['10.0.0.1', '10.0.0.2']);
  });

  it('leaves out machines that are in known_hosts', () => {
    expect(untrustedHostNames(desired, parseKnownHosts(`10.0.0.2 ${key}\n`))).toEqual(['10.0.0.1']);
  });

  it('has a shared bastion once, with its port', () => {
    const bastion = { host: 'jump.example', port: 2222, user: 'root', host_key: null };
    const hosts = desired.hosts.map(host => ({
      ...host,
      ssh: { ...host.ssh, host_key: key, bastion },
    }));
    expect(untrustedHostNames({ ...desired, hosts }, [])).toEqual(['[jump.example]:2222']);
  });
});
