/** On object storage, every node reads what any other has written. These switches choose formats that not every release reads. */
import { type FeOrBe, settingDefault } from './live-settings.ts';

/** From their comments in config.h and Config.java. A release that has the switch reads both formats. */
export const LAKE_FORMAT_SWITCHES: Readonly<Record<FeOrBe, readonly string[]>> = {
  fe: ['lake_enable_batch_publish_multi_table'],
  be: [
    'lake_enable_pk_preserve_txn_delete_order',
    'lake_enable_protobuf_file_checksum',
    'lake_enable_txn_vlog_group',
  ],
};

/** Returns the switches with which `writer` by default writes something that `reader` cannot read. */
export const formatsUnknownTo = (kind: FeOrBe, reader: string, writer: string): string[] =>
  LAKE_FORMAT_SWITCHES[kind].filter(
    name =>
      settingDefault(kind, name, writer) === 'true' && settingDefault(kind, name, reader) === null,
  );
