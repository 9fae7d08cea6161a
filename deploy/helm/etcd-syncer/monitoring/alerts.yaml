# Each alert has a section in docs/runbooks.md. If you host docs/ on the web, add links with:
#   sed -i -E 's|^( *)runbook: docs/(.*)|&\n\1runbook_url: https://git.example/etcd-syncer/docs/\2|' alerts.yaml
# The Helm chart adds them when `monitoring.docsUrl` is set.
#
# Each scrape job must be named like its group: etcd-syncer, and etcd-syncer-gateway for any gateways.
#
# The labels `namespace`, `job` and `pair` together identify a pair, and each summary begins with them. `pair` comes from
# --name or from a target label, and one pair in each namespace may lack it.
groups:
  - name: etcd-syncer
    rules:
      - alert: EtcdSyncerDown
        # `up` has only the target's labels. If they lack `pair`, topk takes it from the process that started last at that
        # address, or after a week from this alert itself. The counts find a pair whose targets have all disappeared within
        # the last week. A pod keeps its name when its address changes.
        expr: |
          up{job="etcd-syncer",pair!=""} == 0
          or (up{job="etcd-syncer",pair=""} == 0) * on (namespace, job, instance) group_left (pair)
            topk by (namespace, job, instance) (1, (
              last_over_time(process_start_time_seconds{job="etcd-syncer"}[7d])
              or last_over_time(ALERTS{job="etcd-syncer",alertname="EtcdSyncerDown"}[1d])
              or up{job="etcd-syncer",pair=""}
            ) unless on (namespace, job, pair, instance) up{job="etcd-syncer",pair!=""})
          or count by (namespace, job, pair) (last_over_time(process_start_time_seconds{job="etcd-syncer"}[7d]))
            == count by (namespace, job, pair) (
              last_over_time(process_start_time_seconds{job="etcd-syncer"}[7d])
              unless on (namespace, job, instance) up{job="etcd-syncer"}
              unless on (namespace, job, pod) up{job="etcd-syncer",pod!=""}
            )
          or on (job) absent(up{job="etcd-syncer"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            {{ with $labels.instance }}The instance {{ . }} is down or unreachable{{ else }}All instances are gone{{ end }}
          description: Unless another instance has taken over, the standby is falling behind. Once the source discards the missed entries, catching up needs a snapshot.
          runbook: docs/runbooks.md#etcdsyncerdown

      - alert: EtcdSyncerRestarting
        expr: changes(process_start_time_seconds{job="etcd-syncer"}[30m]) > 3
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            The service is restarting repeatedly
          description: Find the error code in the last log line before each exit, and run etcd-syncer explain with it.
          runbook: docs/runbooks.md#etcdsyncerrestarting

      - alert: EtcdSyncerNoSourceStream
        # A passive instance needs no connection, nor does a promoted destination. A full queue disconnects from ZooKeeper.
        expr: |
          etcd_syncer_source_connected{job="etcd-syncer"} == 0
          unless on (namespace, job, pair, instance) etcd_syncer_log_full{job="etcd-syncer"} == 1
          unless on (namespace, job, pair, instance) etcd_syncer_role{job="etcd-syncer",role=~"passive|candidate"} == 1
          unless on (namespace, job, pair, instance) etcd_syncer_phase{job="etcd-syncer",phase="promoted"} == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            The service has no connection to the source
          runbook: docs/runbooks.md#etcdsyncernosourcestream

      - alert: EtcdSyncerSourceSilent
        # Streams to followers can be up without delivering entries, so the lag stays at 0.
        expr: |
          etcd_syncer_source_silent_seconds{job="etcd-syncer"} > 60
          unless on (namespace, job, pair, instance) etcd_syncer_phase{job="etcd-syncer",phase="promoted"} == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            No message from the source's leader for {{ $value | humanizeDuration }}
          runbook: docs/runbooks.md#etcdsyncersourcesilent

      - alert: EtcdSyncerLagging
        expr: |
          etcd_syncer_lag_seconds{job="etcd-syncer"} > 30
          unless on (namespace, job, pair, instance) etcd_syncer_phase{job="etcd-syncer",phase="rehearsing"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            The destination is {{ $value | humanizeDuration }} behind the source
          runbook: docs/runbooks.md#etcdsyncerlagging

      - alert: EtcdSyncerStalled
        # Nothing is confirmed during a rehearsal or while a snapshot is copied.
        # The phase `stalled` covers a copy that makes no progress.
        expr: |
          etcd_syncer_phase{job="etcd-syncer",phase="stalled"} == 1
          or on (namespace, job, pair, instance) (
            etcd_syncer_lag_entries{job="etcd-syncer"} > 0
            and on (namespace, job, pair, instance) time() - etcd_syncer_last_confirmed_timestamp_seconds{job="etcd-syncer"} > 120
            unless on (namespace, job, pair, instance) etcd_syncer_phase{job="etcd-syncer",phase=~"bootstrapping|rehearsing"} == 1
            unless on (namespace, job, pair, instance) etcd_syncer_replica_member_state{job="etcd-syncer",state=~"behind|installing"} == 1
          )
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            Replication is stalled with entries waiting
          runbook: docs/runbooks.md#etcdsyncerstalled

      - alert: EtcdSyncerNotReplicating
        expr: |
          etcd_syncer_phase{job="etcd-syncer",phase="replicating"} == 0
          unless on (namespace, job, pair, instance) etcd_syncer_phase{job="etcd-syncer",phase=~"promoted|rehearsing"} == 1
          unless on (namespace, job, pair, instance) etcd_syncer_role{job="etcd-syncer",role="passive"} == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            Replication has not caught up for an hour
          runbook: docs/runbooks.md#etcdsyncernotreplicating

      - alert: EtcdSyncerPromoted
        # Allows a day for a failback after a promotion. Also catches an old promotion record that blocks replication.
        # A rehearsal gets an hour. `for` cannot have two values, so the delays are in the expression.
        expr: |
          (
            etcd_syncer_phase{job="etcd-syncer",phase="promoted"} == 1
            and etcd_syncer_phase{job="etcd-syncer",phase="promoted"} offset 1d == 1
            and min_over_time(etcd_syncer_phase{job="etcd-syncer",phase="promoted"}[1d]) == 1
          ) or (
            etcd_syncer_phase{job="etcd-syncer",phase="rehearsing"} == 1
            and on (namespace, job, pair, instance) time() - etcd_syncer_rehearsal_timestamp_seconds{job="etcd-syncer"} > 3600
          )
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            The destination is {{ if eq $labels.phase "rehearsing" }}still in a rehearsal{{ else }}promoted{{ end }}, so nothing is being replicated
          runbook: docs/runbooks.md#etcdsyncerpromoted

      - alert: EtcdSyncerOldSourceWritable
        # The delay allows for a failback, which needs the old source to have a leader.
        expr: etcd_syncer_old_source_state{job="etcd-syncer",state="writable"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            The old source accepts writes although the destination is promoted
          runbook: docs/runbooks.md#etcdsynceroldsourcewritable

      - alert: EtcdSyncerOldSourceWritten
        expr: >-
          time() - etcd_syncer_old_source_write_timestamp_seconds{job="etcd-syncer"} < 300
          unless on (namespace, job, pair, instance) etcd_syncer_old_source_state{job="etcd-syncer",state="writable"} == 0
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            Clients are writing to the old source, so there are two primaries
          runbook: docs/runbooks.md#etcdsynceroldsourcewritten

      - alert: EtcdSyncerNoWriter
        expr: max by (namespace, job, pair) (etcd_syncer_role{job="etcd-syncer",role="writer"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            No etcd-syncer instance is active
          runbook: docs/runbooks.md#etcdsyncernowriter

      - alert: EtcdSyncerNoPassiveInstance
        # The role is exported only with --ha. With a watch or ZooKeeper source, the active instance does not count
        # the passive ones, so their own metric is checked too.
        expr: |
          etcd_syncer_passive_instances{job="etcd-syncer"} == 0
          and on (namespace, job, pair, instance) etcd_syncer_role{job="etcd-syncer",role="writer"} == 1
          unless on (namespace, job, pair) etcd_syncer_passive_warm{job="etcd-syncer"} == 1
          unless on (namespace, job, pair, instance) etcd_syncer_phase{job="etcd-syncer",phase=~"bootstrapping|promoted"} == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            No passive instance is ready to take over
          runbook: docs/runbooks.md#etcdsyncernopassiveinstance

      - alert: EtcdSyncerPassiveCold
        expr: |
          etcd_syncer_passive_warm{job="etcd-syncer"} == 0
          and on (namespace, job, pair, instance) etcd_syncer_role{job="etcd-syncer",role="passive"} == 1
          unless on (namespace, job, pair) etcd_syncer_phase{job="etcd-syncer",phase="promoted"} == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            A passive instance is out of sync, so a takeover would be slow
          runbook: docs/runbooks.md#etcdsyncerpassivecold

      - alert: EtcdSyncerTakeovers
        expr: sum by (namespace, job, pair) (increase(etcd_syncer_takeovers_total{job="etcd-syncer"}[15m])) > 3
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            The active instance changed more than three times in 15 minutes
          runbook: docs/runbooks.md#etcdsyncertakeovers

      - alert: EtcdSyncerDestinationRetries
        expr: rate(etcd_syncer_destination_retries_total{job="etcd-syncer"}[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            Requests to the destination are failing and being retried
          runbook: docs/runbooks.md#etcdsyncerdestinationretries

      - alert: EtcdSyncerInconsistent
        expr: |
          etcd_syncer_consistent{job="etcd-syncer"} == 0
          unless on (namespace, job, pair, instance) etcd_syncer_phase{job="etcd-syncer",phase="bootstrapping"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            The destination does not hold the source's data at one revision
          runbook: docs/runbooks.md#etcdsyncerinconsistent

      - alert: EtcdSyncerLogFull
        expr: |
          etcd_syncer_log_full{job="etcd-syncer"} == 1
          or increase(etcd_syncer_log_dropped_appends_total{job="etcd-syncer"}[5m]) > 0
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            New entries are not accepted because the local log is full or its disk is hanging
          runbook: docs/runbooks.md#etcdsyncerlogfull

      - alert: EtcdSyncerLogGrowing
        # Half of --log-max-size, or of its default for an instance that reports no limit.
        expr: |
          etcd_syncer_log_bytes{job="etcd-syncer"} > etcd_syncer_log_max_bytes{job="etcd-syncer"} / 2
          or (etcd_syncer_log_bytes{job="etcd-syncer"} > 4 * 1024 * 1024 * 1024
            unless etcd_syncer_log_max_bytes{job="etcd-syncer"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            The local log has grown to {{ $value | humanize1024 }}B
          runbook: docs/runbooks.md#etcdsyncerloggrowing

      - alert: EtcdSyncerSlowDisk
        expr: |
          histogram_quantile(0.99,
            sum by (namespace, job, pair, instance, le) (rate(etcd_syncer_log_fsync_seconds_bucket{job="etcd-syncer"}[5m]))) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            The p99 fsync latency of the local log is {{ $value | humanizeDuration }}
          runbook: docs/runbooks.md#etcdsyncerslowdisk

      - alert: EtcdSyncerEventLoopStall
        expr: etcd_syncer_event_loop_stall_seconds{job="etcd-syncer"} > 2.5
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            The etcd-syncer process paused for {{ $value | humanizeDuration }}
          runbook: docs/runbooks.md#etcdsyncereventloopstall

      - alert: EtcdSyncerSeatTrouble
        # increase() misses a counter that first appears at 1, so the second clause matches new series.
        expr: |
          increase(etcd_syncer_errors_total{job="etcd-syncer",code=~"SEAT_STOLEN|PEER_FORGED|PEER_NOT_DIALED|SNAPSHOT_STALLED|SNAPSHOT_REFUSED|SNAPSHOT_ROUNDS|SOURCE_SPACE|LOG_LOST|TLS_PEER_REFUSED"}[15m]) > 0
          or (etcd_syncer_errors_total{job="etcd-syncer",code=~"SEAT_STOLEN|PEER_FORGED|PEER_NOT_DIALED|SNAPSHOT_STALLED|SNAPSHOT_REFUSED|SNAPSHOT_ROUNDS|SOURCE_SPACE|LOG_LOST|TLS_PEER_REFUSED"} > 0
            unless etcd_syncer_errors_total{job="etcd-syncer"} offset 15m)
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            Problem with the learner or a snapshot transfer ({{ $labels.code }})
          runbook: docs/runbooks.md#etcdsyncerseattrouble

      - alert: EtcdSyncerCertificates
        expr: |
          increase(etcd_syncer_errors_total{job="etcd-syncer",code=~"TLS_FILES|TLS_UNTRUSTED|TLS_EXPIRED|TLS_NAME|TLS_REFUSED|TLS_MISMATCH"}[15m]) > 0
          or (etcd_syncer_errors_total{job="etcd-syncer",code=~"TLS_FILES|TLS_UNTRUSTED|TLS_EXPIRED|TLS_NAME|TLS_REFUSED|TLS_MISMATCH"} > 0
            unless etcd_syncer_errors_total{job="etcd-syncer"} offset 15m)
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            A TLS handshake failed or a certificate file is unusable ({{ $labels.code }})
          runbook: docs/runbooks.md#etcdsyncercertificates

      - alert: EtcdSyncerCertificateEnds
        # Lower the 30 days for certificates valid for less than 90: cert-manager renews with a third of the lifetime left.
        expr: |
          (etcd_syncer_certificate_expiry_timestamp_seconds{job="etcd-syncer"}
            or etcd_syncer_server_certificate_expiry_timestamp_seconds{job="etcd-syncer"}) - time() < 30 * 24 * 3600
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            The certificate of {{ $labels.file }}{{ $labels.url }} expires in {{ $value | humanizeDuration }}
          runbook: docs/runbooks.md#etcdsyncercertificateends

      - alert: EtcdSyncerNotCarriedOver
        expr: etcd_syncer_auth_held{job="etcd-syncer"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            {{ $value }} changes to users or roles were not applied to the destination
          runbook: docs/runbooks.md#etcdsyncernotcarriedover

      - alert: EtcdSyncerAmbiguousEntry
        expr: |
          increase(etcd_syncer_entries_total{job="etcd-syncer",outcome="ambiguous"}[1h]) > 0
          or (etcd_syncer_entries_total{job="etcd-syncer",outcome="ambiguous"} > 0
            unless etcd_syncer_entries_total{job="etcd-syncer"} offset 1h)
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            Source members may have applied an entry differently
          runbook: docs/runbooks.md#etcdsyncerambiguousentry

      - alert: EtcdSyncerLeasesLost
        # Lost leases are usually found right after a restart, before the first scrape, so the counter starts above 0.
        expr: |
          increase(etcd_syncer_leases_lost_total{job="etcd-syncer"}[15m]) > 0
          or (etcd_syncer_leases_lost_total{job="etcd-syncer"} > 0
            unless etcd_syncer_leases_lost_total{job="etcd-syncer"} offset 15m)
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            Leases expired at the destination and had to be restored
          runbook: docs/runbooks.md#etcdsyncerleaseslost

      - alert: EtcdSyncerEventsLost
        # One comparison after an outage is normal.
        expr: increase(etcd_syncer_source_comparisons_total{job="etcd-syncer"}[1h]) > 3
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            The watch keeps missing events, forcing comparisons of all keys
          runbook: docs/runbooks.md#etcdsyncereventslost

      - alert: EtcdSyncerZooKeeperUnverified
        expr: etcd_syncer_zookeeper_digest_differs{job="etcd-syncer"} == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            The copy of the ZooKeeper tree does not match the leader's digest
          runbook: docs/runbooks.md#etcdsyncerzookeeperunverified

      - alert: EtcdSyncerZooKeeperSnapshots
        # One snapshot per start is normal.
        expr: increase(etcd_syncer_zookeeper_snapshots_total{job="etcd-syncer"}[1h]) > 3
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            The whole ZooKeeper tree was read more than three times in an hour
          runbook: docs/runbooks.md#etcdsyncerzookeepersnapshots

      - alert: EtcdSyncerMemberAbsent
        expr: |
          etcd_syncer_replica_members_absent{job="etcd-syncer"} > 0
          unless on (namespace, job, pair, instance) etcd_syncer_phase{job="etcd-syncer",phase="promoted"} == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            {{ $value }} standby members are down or waiting for a snapshot
          runbook: docs/runbooks.md#etcdsyncermemberabsent

      - alert: EtcdSyncerStandbyUnfit
        expr: |
          etcd_syncer_replica_problems{job="etcd-syncer"} > 0
          unless on (namespace, job, pair, instance) etcd_syncer_replica_members_absent{job="etcd-syncer"} > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            The standby is replicating, but a failover would not work fully
          runbook: docs/runbooks.md#etcdsyncerstandbyunfit

      - alert: EtcdSyncerSwitchoverStuck
        # The other steps time out and roll back. A failback copies a database in saving and seeding.
        # In reversing, clients can write again.
        expr: |
          etcd_syncer_switchover_step{job="etcd-syncer",step=~"claiming|promoting|rolling-back"} == 1
          and on (namespace, job, pair, instance) etcd_syncer_switchover_step_seconds{job="etcd-syncer"} > 30
          or etcd_syncer_switchover_step{job="etcd-syncer",step=~"reversing|saving|seeding"} == 1
          and on (namespace, job, pair, instance) etcd_syncer_switchover_step_seconds{job="etcd-syncer"} > 1800
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            A switchover or failback is stuck in the step {{ $labels.step }}
          description: In a switchover, both clusters may be unable to accept writes. In a failback, the primary has no standby. Run etcd-syncer status to see what it is waiting for.
          runbook: docs/runbooks.md#etcdsyncerswitchoverstuck

      - alert: EtcdSyncerAskedForVotes
        expr: |
          sum without (granted) (
            increase(etcd_syncer_votes_total{job="etcd-syncer"}[15m]) > 0
            or (etcd_syncer_votes_total{job="etcd-syncer"} > 0
              unless etcd_syncer_votes_total{job="etcd-syncer"} offset 15m)
          )
        labels: { severity: info }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            A source member asked the learner for a vote
          runbook: docs/runbooks.md#etcdsynceraskedforvotes

      - alert: EtcdSyncerDifferences
        # An instance that has become passive still exports the result of its last check.
        expr: |
          sum by (namespace, job, pair, instance) (etcd_syncer_check_differences{job="etcd-syncer"}) > 0
          unless on (namespace, job, pair, instance) etcd_syncer_role{job="etcd-syncer",role="passive"} == 1
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            The last check found {{ $value }} differences between source and destination
          runbook: docs/runbooks.md#etcdsyncerdifferences

      - alert: EtcdSyncerConditionUnmet
        # Covers every condition. The exceptions are those that another alert reports: one that is firing for the
        # same reason, EtcdSyncerNotReplicating before replication has caught up, and EtcdSyncerPromoted.
        expr: |
          max without (state) (etcd_syncer_condition{job="etcd-syncer",state!="met"})
          unless on (namespace, job, pair, instance, condition) (
            etcd_syncer_condition{job="etcd-syncer",condition=~"source|destination|lag|forwarding|takeover"}
            and on (namespace, job, pair, instance) ALERTS{job="etcd-syncer",alertstate="firing",alertname=~"EtcdSyncer(NoSourceStream|SourceSilent|Lagging|Stalled|DestinationRetries|MemberAbsent|StandbyUnfit|PassiveCold)"}
            or etcd_syncer_condition{job="etcd-syncer",condition="auth"}
            and on (namespace, job, pair, instance) etcd_syncer_auth_held{job="etcd-syncer"} > 0
            or etcd_syncer_condition{job="etcd-syncer",condition="history"}
            and on (namespace, job, pair, instance) etcd_syncer_history_problem{job="etcd-syncer"} == 1
            or etcd_syncer_condition{job="etcd-syncer",condition="archive"}
            and on (namespace, job, pair, instance) etcd_syncer_archive_problem{job="etcd-syncer"} == 1
          )
          unless on (namespace, job, pair, instance) etcd_syncer_phase{job="etcd-syncer",phase=~"starting|seating|bootstrapping|catching-up|stalled|promoted"} == 1
          unless on (namespace, job, pair, instance) etcd_syncer_condition{job="etcd-syncer",condition="old_source"}
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            The condition {{ $labels.condition }} of a safe failover is not met
          runbook: docs/runbooks.md#etcdsyncerconditionunmet

      - alert: EtcdSyncerChecksFail
        # The interval is 0 when checks are off. `for` gives a newly active instance an hour to complete its first check.
        expr: |
          time() - (
            etcd_syncer_check_last_success_timestamp_seconds{job="etcd-syncer"} > 0
            or process_start_time_seconds{job="etcd-syncer"}
          ) > 2 * (etcd_syncer_check_interval_seconds{job="etcd-syncer"} > 0)
          unless on (namespace, job, pair, instance) etcd_syncer_phase{job="etcd-syncer",phase="rehearsing"} == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            No scheduled check has completed for {{ $value | humanizeDuration }}
          runbook: docs/runbooks.md#etcdsyncerchecksfail

      - alert: EtcdSyncerHistoryIncomplete
        expr: etcd_syncer_history_problem{job="etcd-syncer"} == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            The history for undo and restore is failing, or shorter than its retention
          runbook: docs/runbooks.md#etcdsyncerhistoryincomplete

      - alert: EtcdSyncerArchiveStale
        expr: etcd_syncer_archive_problem{job="etcd-syncer",subject="shipping"} == 1
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            The archive lacks the primary's recent writes
          runbook: docs/runbooks.md#etcdsyncerarchivestale

      - alert: EtcdSyncerArchiveUnproven
        # The service retries a failed proof. It reports repaired damage for only an hour, so the delay must be shorter.
        expr: etcd_syncer_archive_problem{job="etcd-syncer",subject=~"proof|key"} == 1
        for: 45m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            The archive's {{ $labels.subject }} has failed or is not confirmed, so a restore may not work
          runbook: docs/runbooks.md#etcdsyncerarchiveunproven

  - name: etcd-syncer-gateway
    rules:
      - alert: EtcdSyncerGatewayDown
        # It finds the pair as EtcdSyncerDown does.
        # Gateways are optional, so their absence counts for a week after the last one was seen. Without the last line,
        # it always counts. The Helm chart removes that line if it runs gateways.
        expr: |
          up{job="etcd-syncer-gateway",pair!=""} == 0
          or (up{job="etcd-syncer-gateway",pair=""} == 0) * on (namespace, job, instance) group_left (pair)
            topk by (namespace, job, instance) (1, (
              last_over_time(process_start_time_seconds{job="etcd-syncer-gateway"}[7d])
              or last_over_time(ALERTS{job="etcd-syncer-gateway",alertname="EtcdSyncerGatewayDown"}[1d])
              or up{job="etcd-syncer-gateway",pair=""}
            ) unless on (namespace, job, pair, instance) up{job="etcd-syncer-gateway",pair!=""})
          or count by (namespace, job, pair) (last_over_time(process_start_time_seconds{job="etcd-syncer-gateway"}[7d]))
            == count by (namespace, job, pair) (
              last_over_time(process_start_time_seconds{job="etcd-syncer-gateway"}[7d])
              unless on (namespace, job, instance) up{job="etcd-syncer-gateway"}
              unless on (namespace, job, pod) up{job="etcd-syncer-gateway",pod!=""}
            )
          or etcd_syncer_gateway_ready{job="etcd-syncer-gateway"} == 0
          or on (job) absent(up{job="etcd-syncer-gateway"})
          and on () last_over_time(up{job="etcd-syncer-gateway"}[7d])
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            {{ with $labels.instance }}The gateway {{ . }} is down, or has no primary to forward to{{ else }}All gateways are gone{{ end }}
          runbook: docs/runbooks.md#etcdsyncergatewaydown

      - alert: EtcdSyncerGatewaysDisagree
        expr: sum by (namespace, job, pair) (max by (namespace, job, pair, cluster) (etcd_syncer_gateway_serving{job="etcd-syncer-gateway"})) > 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            Gateways are sending clients to both clusters
          runbook: docs/runbooks.md#etcdsyncergatewaysdisagree

      - alert: EtcdSyncerGatewayFull
        expr: |
          etcd_syncer_gateway_connections{job="etcd-syncer-gateway"} > 0.9 * etcd_syncer_gateway_max_connections{job="etcd-syncer-gateway"}
          or increase(etcd_syncer_gateway_rejected_total{job="etcd-syncer-gateway"}[10m]) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            The gateway {{ $labels.instance }} is at or near its connection limit
          runbook: docs/runbooks.md#etcdsyncergatewayfull

      - alert: EtcdSyncerGatewayProblem
        expr: |
          etcd_syncer_gateway_problems{job="etcd-syncer-gateway"} > 0
          and etcd_syncer_gateway_ready{job="etcd-syncer-gateway"} == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            Clients of the gateway {{ $labels.instance }} may not survive a failover
          runbook: docs/runbooks.md#etcdsyncergatewayproblem

      - alert: EtcdSyncerCertificateEnds
        # As for the service, lower the 30 days for certificates valid for less than 90.
        expr: etcd_syncer_certificate_expiry_timestamp_seconds{job="etcd-syncer-gateway"} - time() < 30 * 24 * 3600
        for: 6h
        # promtool takes two rules with the same name and labels for duplicates.
        labels: { severity: warning, component: gateway }
        annotations:
          summary: >-
            {{ with $labels.namespace }}{{ . }}/{{ end }}{{ or $labels.pair $labels.job }}:
            The certificate {{ $labels.file }} of the gateway {{ $labels.instance }} expires in {{ $value | humanizeDuration }}
          runbook: docs/runbooks.md#etcdsyncercertificateends
