/** The records of nodes as machines have them. Never edit a sample: a new format gets a new one. */
import type { NodeRecordName } from '#deploy/planner/world/machines/node-records.ts';

interface NodeRecordSample {
  /** Below deploy_dir. */
  readonly path: string;
  readonly text: string;
  /** The part of an observation that the file explains. */
  readonly observed: object;
}

const inFeState = (state: object) => ({ fe: { state } });
const inBeData = (data: object) => ({ be: { 'starrocks-be': data } });

export const SAMPLE_SETTINGS = {
  tablet_sched_max_scheduling_tablets: '10000',
  tablet_sched_max_balancing_tablets: '500',
  tablet_sched_disable_balance: 'false',
  tablet_sched_disable_colocate_balance: 'true',
  metadata_ignore_unknown_operation_type: 'false',
};

/** The machine's clock, in seconds since 1970, while the samples are written and read. */
export const SAMPLE_CLOCK = 1_798_000_000;

export const NODE_RECORD_SAMPLES = {
  switches: {
    path: 'state/fe/switches',
    text: `tablet_sched_max_scheduling_tablets 10000
tablet_sched_max_balancing_tablets 500
tablet_sched_disable_balance false
tablet_sched_disable_colocate_balance true
metadata_ignore_unknown_operation_type false
unhealthy 3
reads_newer true
`,
    observed: inFeState({
      settings_before_upgrade: SAMPLE_SETTINGS,
      unhealthy_tablets_before: 3,
      reads_newer_journal: true,
    }),
  },
  'image-guard': {
    path: 'state/fe/image-guard',
    text: 'format 1\nown true\nwriter 4.1.8\n',
    observed: inFeState({ image_guard: { own_setting: true, newer_writer: '4.1.8' } }),
  },
  'load-limit': {
    path: 'state/fe/load-limit',
    text: 'format 1 80 53687091200\n',
    observed: inFeState({ load_limit: { percent: 80, reserve_bytes: 53_687_091_200 } }),
  },
  canary: {
    path: 'state/fe/canary',
    text: 'format 1\nrelease 4.1.9\nhost 10.0.0.3\nhost fd00::a\nworse It crashed.\n',
    observed: inFeState({
      canary: { version: '4.1.9', hosts: ['10.0.0.3', 'fd00::a'], was_worse: ['It crashed.'] },
    }),
  },
  uncompared: {
    path: 'state/fe/uncompared',
    text: '10.0.0.1:9050\n[fd00::2]:9150\n',
    observed: inFeState({ uncompared_backends: ['10.0.0.1:9050', '[fd00::2]:9150'] }),
  },
  'newest-release': {
    path: 'data/fe/meta/image/starrocks-ha.release',
    text: 'format 1\nnewest 4.1.8\n',
    observed: { fe: { newest_release_run: '4.1.8' } },
  },
  draining: {
    path: 'state/be/draining',
    text: '120 1798000000\n',
    observed: inBeData({ drain: { initial_tablet_count: 120, elapsed_seconds: 0 } }),
  },
  blacklisted: {
    path: 'state/be/blacklisted',
    text: '10.0.0.1 10.0.0.2\n',
    observed: inBeData({ blacklisted_on_fes: ['10.0.0.1', '10.0.0.2'] }),
  },
  readers: {
    path: 'state/be/readers',
    text: 'format 1 10.0.9.9 fd00::9\n',
    observed: inBeData({ readers_without_login: ['10.0.9.9', 'fd00::9'] }),
  },
} satisfies Record<NodeRecordName, NodeRecordSample>;

/** Earlier versions, start scripts or other operations write these. */
export const SAMPLES_TO_READ: readonly NodeRecordSample[] = [
  {
    path: 'state/fe/switches',
    text: `tablet_sched_max_scheduling_tablets 10000
tablet_sched_max_balancing_tablets 500
tablet_sched_disable_balance false
tablet_sched_disable_colocate_balance true
`,
    observed: inFeState({ settings_before_upgrade: SAMPLE_SETTINGS }),
  },
  {
    path: 'state/fe/switches',
    text: 'reads_newer true\n',
    observed: inFeState({ settings_before_upgrade: null, reads_newer_journal: true }),
  },
  {
    path: 'state/fe/image-guard',
    text: '',
    observed: inFeState({ image_guard: { own_setting: false } }),
  },
  {
    path: 'state/be/draining',
    text: '120 1797999400\n',
    observed: inBeData({ drain: { initial_tablet_count: 120, elapsed_seconds: 600 } }),
  },
  { path: 'state/be/has-login', text: '', observed: inBeData({ has_http_login: true }) },
  {
    path: 'state/fe/peers',
    text: '10.0.0.1\n10.0.0.3\n',
    observed: inFeState({ peers: ['10.0.0.1', '10.0.0.3'] }),
  },
  {
    path: 'data/fe/meta/image/starrocks-ha.recovery',
    text: 'hold\n',
    observed: { fe: { recovery: 'hold' } },
  },
];
