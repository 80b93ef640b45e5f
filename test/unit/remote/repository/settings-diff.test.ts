import { expect, it } from 'vitest';
import { diffSettingsAgainstMachines } from '#deploy/remote/repository/settings-diff.ts';
import { Compiled } from '../../planner/world/compiled.ts';

const of = (more: string) => new Compiled(`defaults: { ${more} }\n`);

it("lists the settings that differ between the machines' conf files and those of this deploy", () => {
  const [before, after] = [
    of('fe_conf: { qe_max_connection: 4096 }'),
    of('fe_conf: { qe_max_connection: 4097 }'),
  ];
  const { change_texts_by_conf } = diffSettingsAgainstMachines(
    after.desired,
    after.runningAs(before),
  );
  expect(change_texts_by_conf).toEqual({
    '192.168.1.10/conf/fe/fe.conf': 'qe_max_connection 4096 → 4097',
    '192.168.1.11/conf/fe/fe.conf': 'qe_max_connection 4096 → 4097',
    '192.168.1.12/conf/fe/fe.conf': 'qe_max_connection 4096 → 4097',
  });
  expect(
    diffSettingsAgainstMachines(after.desired, after.runningAs(after)).change_texts_by_conf,
  ).toEqual({});
});
