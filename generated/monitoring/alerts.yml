# Compiled from cluster.yaml: change that file and run `npm run compile`.
# severity "critical": somebody must act now. "warning": today.
groups:
  - name: "starrocks-analytics"
    rules:
      # The dashboard takes silence for health only while this series exists.
      - record: cluster:starrocks_targets:count
        expr: |-
          count by (cluster) (up{cluster="analytics"})

      - alert: StarRocksCheckpointStandsStill
        expr: |-
          starrocks_fe_meta_log_count{cluster="analytics"} > 100000
            and on (host) node_info{cluster="analytics", type="is_master"}
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The leader on {{ $labels.host }} has written {{ $value | printf \"%.0f\" }} journal entries since its last image."
          description: "Look for `checkpoint` in fe.log of each FE. An image needs a second copy of the metadata in the heap: raise `fe_heap` if that is scarce."
          runbook: .github/actions/deploy/docs/on-call.md#starrockscheckpointstandsstill

      # The first part finds an FE that does not receive the journal, the second one that does not apply it.
      - alert: StarRocksFollowerBehind
        expr: |-
          starrocks_fe_max_journal_id{cluster="analytics"}
            < on (cluster) group_left max by (cluster) (starrocks_fe_max_journal_id{cluster="analytics"} offset 5m)
          or
          (rate(starrocks_fe_edit_log_read{cluster="analytics"}[10m]) == 0
            and on (cluster) max by (cluster) (delta(starrocks_fe_max_journal_id{cluster="analytics"}[10m])) > 0
            unless on (host) node_info{cluster="analytics", type="is_master"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The metadata of the FE on {{ $labels.host }} is more than 5 minutes behind the leader."
          description: "Stop no other FE until it has caught up. If it stays behind, look for a slow disk under its metadata and a slow network to the leader."
          runbook: .github/actions/deploy/docs/on-call.md#starrocksfollowerbehind

      # The lowest value of a while is near to what a collection leaves.
      - alert: StarRocksHeapFull
        expr: |-
          min_over_time(jvm_heap_size_bytes{cluster="analytics", type="used"}[10m])
            / ignoring (type) jvm_heap_size_bytes{cluster="analytics", type="max"} > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The heap of the FE on {{ $labels.host }} has stayed {{ $value | humanizePercentage }} full for 10 minutes."
          description: "Raise `fe_heap` under `resources`, and deploy."
          runbook: .github/actions/deploy/docs/on-call.md#starrocksheapfull

      - alert: StarRocksConnectionsScarce
        expr: |-
          starrocks_fe_connection_total{cluster="analytics"} >= 0.8 * 4096
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The FE on {{ $labels.host }} has {{ $value }} of 4096 connections in use."
          description: "Close idle connections in the clients, or raise `qe_max_connection` under `fe_conf` and deploy. `npm run repair -- restart --service starrocks-fe` ends all connections. Both commands work without a free one."
          runbook: .github/actions/deploy/docs/on-call.md#starrocksconnectionsscarce

      # Up to 90 % the data cache may fill the disk: above that it gives way (disk_high_level of the BE).
      - alert: StarRocksDiskFilling
        expr: |-
          1 - starrocks_be_disks_avail_capacity{cluster="analytics", service!="starrocks-cn"} / starrocks_be_disks_total_capacity{cluster="analytics"} > 0.9
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.service }} on {{ $labels.host }} is {{ $value | humanizePercentage }} full ({{ $labels.path }} in the container)."
          description: "Add a disk to `be.storage`, or a machine, and deploy. Or drop tables or partitions with `DROP … FORCE`: that gives up their rows for good."
          runbook: .github/actions/deploy/docs/on-call.md#starrocksdiskfilling

      # These are the limits of StarRocks itself (storage_flood_stage_usage_percent and …_left_capacity_bytes).
      - alert: StarRocksDiskFull
        expr: |-
          starrocks_be_disks_avail_capacity{cluster="analytics", service!="starrocks-cn"} < 100 * 2^30
            and starrocks_be_disks_avail_capacity{cluster="analytics", service!="starrocks-cn"} / starrocks_be_disks_total_capacity{cluster="analytics"} < 0.05
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.service }} on {{ $labels.host }} has {{ $value | humanize1024 }}B left, and StarRocks loads nothing more into it ({{ $labels.path }} in the container)."
          description: "Add a disk to `be.storage`, or a machine, and deploy. Or drop tables or partitions with `DROP … FORCE`: that gives up their rows for good."
          runbook: .github/actions/deploy/docs/on-call.md#starrocksdiskfull

      # Whole days are compared, so that nightly loads count. A single large load or a rebalancing fills only one of them.
      # An hour's highest value ignores compactions, and the 0 of a BE that has just started. Prometheus needs two days of data.
      - alert: StarRocksDiskFullSoon
        expr: |-
          (max_over_time(starrocks_be_disks_avail_capacity{cluster="analytics", service!="starrocks-cn"}[1h])
            - clamp_max(0.05 * max_over_time(starrocks_be_disks_total_capacity{cluster="analytics", service!="starrocks-cn"}[1h]), 100 * 2^30) > 0)
            / (max_over_time(starrocks_be_disks_avail_capacity{cluster="analytics", service!="starrocks-cn"}[1h] offset 1d)
              - max_over_time(starrocks_be_disks_avail_capacity{cluster="analytics", service!="starrocks-cn"}[1h]) > 0) < 7
          and
          (max_over_time(starrocks_be_disks_avail_capacity{cluster="analytics", service!="starrocks-cn"}[1h])
            - clamp_max(0.05 * max_over_time(starrocks_be_disks_total_capacity{cluster="analytics", service!="starrocks-cn"}[1h]), 100 * 2^30) > 0)
            / (max_over_time(starrocks_be_disks_avail_capacity{cluster="analytics", service!="starrocks-cn"}[1h] offset 2d)
              - max_over_time(starrocks_be_disks_avail_capacity{cluster="analytics", service!="starrocks-cn"}[1h] offset 1d) > 0) < 7
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: "At the pace of the last day, the disk of {{ $labels.service }} on {{ $labels.host }} takes no more loads in {{ $value | printf \"%.1f\" }} days ({{ $labels.path }} in the container)."
          description: "Add a disk to `be.storage`, or a machine, and deploy. Or drop tables or partitions with `DROP … FORCE`: that gives up their rows for good."
          runbook: .github/actions/deploy/docs/on-call.md#starrocksdiskfullsoon

      # A BE reports the state of its disks for the first time a minute after its start.
      - alert: StarRocksDiskBroken
        expr: |-
          starrocks_be_disks_state{cluster="analytics"} == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.service }} on {{ $labels.host }} no longer uses a disk, because it cannot read or write it ({{ $labels.path }} in the container)."
          description: "Look for I/O errors in be.WARNING and `dmesg` there, and repair or replace the disk."
          runbook: .github/actions/deploy/docs/on-call.md#starrocksdiskbroken

      - alert: StarRocksTooManyVersions
        expr: |-
          starrocks_be_max_tablet_rowset_num{cluster="analytics"} >= 0.5 * 1000
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "A tablet of {{ $labels.service }} on {{ $labels.host }} has {{ $value }} of at most 1000 versions."
          description: "Find the table: `SELECT TABLE_SCHEMA, TABLE_NAME, MAX(NUM_ROWSET) FROM information_schema.be_tablets JOIN information_schema.tables_config USING (TABLE_ID) GROUP BY 1, 2 ORDER BY 3 DESC LIMIT 5`. Load in fewer and larger batches, and look for `compaction` in be.WARNING. To gain time, raise `tablet_max_versions` under `be_conf` and deploy."
          runbook: .github/actions/deploy/docs/on-call.md#starrockstoomanyversions

      # A deploy or a reboot stays below this limit. A restart between two scrapes is not counted, nor is a timeout.
      - alert: StarRocksFeCrashes
        expr: |-
          resets((up{cluster="analytics", service="starrocks-fe", maintenance=""}
            unless (up{cluster="analytics", service="starrocks-fe"} == 0 and scrape_duration_seconds{cluster="analytics", service="starrocks-fe"} > 2))[30m:15s]) >= 3
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.service }} on {{ $labels.host }} has gone down {{ $value }} times in 30 minutes."
          description: "Run `npm run status`, which quotes the log before the last exit. When the cause is fixed, `npm run repair -- restart` resets the count."
          runbook: .github/actions/deploy/docs/on-call.md#starrocksfecrashes

      # A deploy or a reboot stays below this limit. A restart between two scrapes is not counted, nor is a timeout.
      - alert: StarRocksBeCrashes
        expr: |-
          resets((up{cluster="analytics", role="be", maintenance=""}
            unless (up{cluster="analytics", role="be"} == 0 and scrape_duration_seconds{cluster="analytics", role="be"} > 2)
            and on (cluster) node_info{cluster="analytics", type="is_master"})[30m:15s]) >= 3
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.service }} on {{ $labels.host }} has gone down {{ $value }} times in 30 minutes."
          description: "Run `npm run status`, which quotes the log before the last exit. When the cause is fixed, `npm run repair -- restart` resets the count."
          runbook: .github/actions/deploy/docs/on-call.md#starrocksbecrashes

      # The metric counts jobs by state. It names none, and a job that cannot reach its source counts as running.
      - alert: StarRocksRoutineLoadPaused
        expr: |-
          max by (cluster) (starrocks_fe_routine_load_jobs{cluster="analytics", state="PAUSED"}) > 0
            or max by (cluster) (starrocks_fe_routine_load_jobs{cluster="analytics", state="CANCELLED"}) > max by (cluster) (starrocks_fe_routine_load_jobs{cluster="analytics", state="CANCELLED"} offset 1h)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} routine loads of {{ $labels.cluster }} are paused or cancelled, and load nothing."
          description: "Fix the reason that `information_schema.routine_load_jobs` shows. Then run `RESUME ROUTINE LOAD`, or create a cancelled job again."
          runbook: .github/actions/deploy/docs/on-call.md#starrocksroutineloadpaused

      # An FE whose metrics time out may still lead. It does if the journal of another FE grows.
      # If all FEs time out, only StarRocksFeDown fires.
      - alert: StarRocksNoLeader
        expr: |-
          count by (cluster) (up{cluster="analytics", service="starrocks-fe"} unless (up{cluster="analytics", service="starrocks-fe"} == 0 and scrape_duration_seconds{cluster="analytics", service="starrocks-fe"} > 2))
            unless on (cluster) node_info{cluster="analytics", type="is_master"}
            unless on (cluster) (starrocks_fe_max_journal_id{cluster="analytics"} > starrocks_fe_max_journal_id{cluster="analytics"} offset 1m
              and on (cluster) (up{cluster="analytics", service="starrocks-fe"} == 0 and scrape_duration_seconds{cluster="analytics", service="starrocks-fe"} > 2))
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No FE has led the cluster {{ $labels.cluster }} for a minute: nobody can load data or change a table."
          description: "Run `npm run status`: it says which followers are missing, and why. The cluster elects a leader as soon as a majority of them runs."
          runbook: .github/actions/deploy/docs/on-call.md#starrocksnoleader

      - alert: StarRocksFeDown
        expr: |-
          up{cluster="analytics", service="starrocks-fe", maintenance=""} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "The FE on {{ $labels.host }} has not answered for 2 minutes."
          description: "Run `npm run status`: it names the cause, and the command that repairs only this FE."
          runbook: .github/actions/deploy/docs/on-call.md#starrocksfedown

      # A BE with many tablets needs minutes to start.
      # While no FE leads, nobody can check the login for its metrics.
      - alert: StarRocksBeDown
        expr: |-
          up{cluster="analytics", role="be", maintenance=""} == 0
            and on (cluster) node_info{cluster="analytics", type="is_master"}
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.service }} on {{ $labels.host }} has not answered for 5 minutes."
          description: "Run `npm run status`: it names the cause, and the command that repairs only this node."
          runbook: .github/actions/deploy/docs/on-call.md#starrocksbedown

      - alert: StarRocksBeWithoutHeartbeat
        expr: |-
          sum by (cluster, host) (node_info{cluster="analytics", state="total", type=~"be_node_num|cn_node_num"})
            - sum by (cluster, host) (node_info{cluster="analytics", state="alive", type=~"be_node_num|cn_node_num"}) > 0
            and on (host) node_info{cluster="analytics", type="is_master"}
            unless on (cluster) up{cluster="analytics", role="be"} == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "All BEs and compute nodes of {{ $labels.cluster }} answer, but the leader on {{ $labels.host }} gets no heartbeat from {{ $value }} of them and does not use them."
          description: "Run `npm run status`: it shows which node is not alive. Look for a firewall between the leader and heartbeat_service_port of that node."
          runbook: .github/actions/deploy/docs/on-call.md#starrocksbewithoutheartbeat

      # Releases before 3.5.6 do not have these metrics, and the rule never fires there.
      # A drain moves tablets by the same means, so the rule is silent during one.
      # StarRocks queues no repair that no BE can take, as with one of three BEs down: StarRocksBeDown fires then.
      - alert: StarRocksUnhealthyTablets
        expr: |-
          sum by (cluster) (
            starrocks_fe_scheduled_pending_tablet_num{cluster="analytics", type="REPAIR"}
            + starrocks_fe_scheduled_running_tablet_num{cluster="analytics", type="REPAIR"}
          ) > 0
            unless on (cluster) node_info{cluster="analytics", type="be_node_num", state="decommissioned"} > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "StarRocks has been repairing tablets of {{ $labels.cluster }} for 30 minutes, and {{ $value }} repairs are still queued or running."
          description: "Run `npm run status` to see whether a BE is missing. `SHOW PROC '/statistic'` names the databases with unhealthy tablets."
          runbook: .github/actions/deploy/docs/on-call.md#starrocksunhealthytablets

      # The metric does not tell databases apart, and information_schema.loads has no failed row for such a write.
      - alert: StarRocksLoadsFail
        expr: |-
          sum by (cluster) (increase(starrocks_fe_txn_failed{cluster="analytics"}[15m])) > 5
            and
          sum by (cluster) (increase(starrocks_fe_txn_failed{cluster="analytics"}[15m]))
            > 0.1 * sum by (cluster) (increase(starrocks_fe_txn_begin{cluster="analytics"}[15m]))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | printf \"%.0f\" }} transactions of {{ $labels.cluster }} failed in 15 minutes, more than a tenth of all: loads, or the writes of StarRocks into its own statistics."
          description: "Run `SHOW PROC '/transactions'` for the databases, then `SHOW PROC '/transactions/DbId/finished'`: Reason says why each was aborted. Those in `_statistics_` are StarRocks' own, and may fail while a BE is down."
          runbook: .github/actions/deploy/docs/on-call.md#starrocksloadsfail

      # A BE that leaves is no longer in targets.yml, so it has no `up`.
      - alert: StarRocksDrainStuck
        expr: |-
          max by (cluster, backend) (starrocks_fe_tablet_num{cluster="analytics"}) > 0
            and max by (cluster, backend) (starrocks_fe_tablet_num{cluster="analytics"})
              >= max by (cluster, backend) (starrocks_fe_tablet_num{cluster="analytics"} offset 30m)
            and on (cluster) node_info{cluster="analytics", type="be_node_num", state="decommissioned"} > 0
            unless on (cluster, backend) up{cluster="analytics", role="be"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The BE {{ $labels.backend }} is draining, but none of its {{ $value }} tablets has left it for 30 minutes."
          description: "Look for tables with more replicas than there are other BEs, and for full disks. `npm run status` shows how many tablets are left. To keep the BE, put it back into `cluster.yaml` and run `npm run deploy`."
          runbook: .github/actions/deploy/docs/on-call.md#starrocksdrainstuck
