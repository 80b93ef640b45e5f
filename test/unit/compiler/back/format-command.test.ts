import { afterAll, expect, it } from 'vitest';
import { withHosts, withLine } from '../front/diagnose.ts';
import { bundledCompiler, Project } from './disk.ts';

const compiler = bundledCompiler();
const project = new Project(compiler.path);
afterAll(() => {
  project.remove();
  compiler.remove();
});

it('`format` rewrites values in their canonical spelling, and with --check only lists the changes', () => {
  project.write('cluster.yaml', withLine('allow_outage: yes'));
  expect(project.run(['format', '--check'])).toMatchObject({
    code: 2,
    stdout: 'line 8: yes → true\n',
  });
  expect(project.run(['format'])).toMatchObject({
    code: 0,
    stdout: 'line 8: yes → true\ncluster.yaml written\n',
  });
  expect(project.read('cluster.yaml')).toBe(withLine('allow_outage: true'));
});

it('`format` reports the same errors as `compile` and leaves an invalid file unchanged', () => {
  const text = withLine('allow_outage: yes\ncolour: red');
  project.write('cluster.yaml', text);
  const last = 'error: cluster.yaml stays as it is, because it does not compile.\n';
  expect(project.run(['format'])).toMatchObject({
    code: 1,
    stdout: '',
    stderr: project.run().stderr + last,
  });
  expect(project.read('cluster.yaml')).toBe(text);
});

it('`format` leaves the file unchanged if expanding an address range would list a host twice', () => {
  const text = withHosts('192.168.1.10-12', '192.168.1.11');
  project.write('cluster.yaml', text);
  expect(project.run(['format'])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('is written twice'),
  });
  expect(project.read('cluster.yaml')).toBe(text);
});
