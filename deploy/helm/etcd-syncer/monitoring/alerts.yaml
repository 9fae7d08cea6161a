# What each alert means and what to do: docs/runbooks.md. Where whoever is on call reads docs/ on the web, give each alert its link:
#   sed -i -E 's|^( *)runbook: docs/(.*)|&\n\1runbook_url: https://git.example/etcd-syncer/docs/\2|' alerts.yaml
# The Helm chart does so by itself (`monitoring.docsUrl`).
#
# The job has to be etcd-syncer. Where one Prometheus watches several
# pairs of clusters, give each a label of its own at the scrape, and add it to every `(job)` and `(job, ...)` below.
groups:
  - name: etcd-syncer
    rules:
      - alert: EtcdSyncerDown
        expr: up{job="etcd-syncer"} == 0 or absent(up{job="etcd-syncer"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: etcd-syncer does not answer {{ $labels.instance }}
          description: The standby falls behind; what it may miss of the source's log without a snapshot is little (--snapshot-catchup-entries).
          runbook: docs/runbooks.md#etcdsyncerdown

      - alert: EtcdSyncerRestarting
        expr: changes(process_start_time_seconds{job="etcd-syncer"}[30m]) > 3
        labels: { severity: critical }
        annotations:
          summary: etcd-syncer starts again and again
          description: It has met an error that a retry cannot fix; the last line of its log has the code.
          runbook: docs/runbooks.md#etcdsyncerrestarting

      - alert: EtcdSyncerNoSourceStream
        # A passive instance needs no connection, nor does a promoted destination. A full queue disconnects from ZooKeeper.
        expr: |
          etcd_syncer_source_connected{job="etcd-syncer"} == 0
          unless on (job, instance) etcd_syncer_log_full{job="etcd-syncer"} == 1
          unless on (job, instance) etcd_syncer_role{job="etcd-syncer",role=~"standby|candidate"} == 1
          unless on (job, instance) etcd_syncer_phase{job="etcd-syncer",phase="promoted"} == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: No connection to any server of the source
          runbook: docs/runbooks.md#etcdsyncernosourcestream

      - alert: EtcdSyncerSourceSilent
        # Streams to members that do not lead may be up, and bring nothing: the lag stays 0.
        expr: |
          etcd_syncer_source_silent_seconds{job="etcd-syncer"} > 60
          unless on (job, instance) etcd_syncer_phase{job="etcd-syncer",phase="promoted"} == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Nothing was heard of the source's leader for {{ $value | humanizeDuration }}
          runbook: docs/runbooks.md#etcdsyncersourcesilent

      - alert: EtcdSyncerLagging
        expr: etcd_syncer_lag_seconds{job="etcd-syncer"} > 30
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The destination is {{ $value | humanizeDuration }} behind the source
          runbook: docs/runbooks.md#etcdsyncerlagging

      - alert: EtcdSyncerStalled
        # Nothing is confirmed while a snapshot is copied. The phase `stalled` covers a copy that makes no progress.
        expr: |
          etcd_syncer_phase{job="etcd-syncer",phase="stalled"} == 1
          or on (job, instance) (
            etcd_syncer_lag_entries{job="etcd-syncer"} > 0
            and on (job, instance) time() - etcd_syncer_last_confirmed_timestamp_seconds{job="etcd-syncer"} > 120
            unless on (job, instance) etcd_syncer_phase{job="etcd-syncer",phase="bootstrapping"} == 1
            unless on (job, instance) etcd_syncer_replica_member_state{job="etcd-syncer",state=~"behind|installing"} == 1
          )
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: Entries wait, and the destination confirms none
          runbook: docs/runbooks.md#etcdsyncerstalled

      - alert: EtcdSyncerNotReplicating
        expr: |
          etcd_syncer_phase{job="etcd-syncer",phase="replicating"} == 0
          unless on (job, instance) etcd_syncer_phase{job="etcd-syncer",phase="promoted"} == 1
          unless on (job, instance) etcd_syncer_role{job="etcd-syncer",role="standby"} == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: It has not caught up for an hour
          runbook: docs/runbooks.md#etcdsyncernotreplicating

      - alert: EtcdSyncerPromoted
        # After a cut-over it is stopped within the day. Otherwise a mark of an earlier one keeps it from replicating.
        expr: etcd_syncer_phase{job="etcd-syncer",phase="promoted"} == 1
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: The destination was promoted, and nothing is replicated into it
          runbook: docs/runbooks.md#etcdsyncerpromoted

      - alert: EtcdSyncerNoWriter
        expr: max by (job) (etcd_syncer_role{job="etcd-syncer",role="writer"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No replica writes
          runbook: docs/runbooks.md#etcdsyncernowriter

      - alert: EtcdSyncerNoStandby
        # The role is told with --ha only. Where each replica follows the source for itself, the writer knows of no other.
        expr: |
          etcd_syncer_standbys{job="etcd-syncer"} == 0
          and on (job, instance) etcd_syncer_role{job="etcd-syncer",role="writer"} == 1
          unless on (job) etcd_syncer_standby_warm{job="etcd-syncer"} == 1
          unless on (job, instance) etcd_syncer_phase{job="etcd-syncer",phase=~"bootstrapping|promoted"} == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: No other replica follows the writer, nobody would take over
          runbook: docs/runbooks.md#etcdsyncernostandby

      - alert: EtcdSyncerStandbyCold
        expr: |
          etcd_syncer_standby_warm{job="etcd-syncer"} == 0
          and on (job, instance) etcd_syncer_role{job="etcd-syncer",role="standby"} == 1
          unless on (job) etcd_syncer_phase{job="etcd-syncer",phase="promoted"} == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: A standby does not follow the writer, a takeover would be slow
          runbook: docs/runbooks.md#etcdsyncerstandbycold

      - alert: EtcdSyncerTakeovers
        expr: sum by (job) (increase(etcd_syncer_takeovers_total{job="etcd-syncer"}[15m])) > 3
        labels: { severity: warning }
        annotations:
          summary: Replicas take over from each other again and again
          runbook: docs/runbooks.md#etcdsyncertakeovers

      - alert: EtcdSyncerDestinationRetries
        expr: rate(etcd_syncer_destination_retries_total{job="etcd-syncer"}[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Requests to the destination fail and are made again
          runbook: docs/runbooks.md#etcdsyncerdestinationretries

      - alert: EtcdSyncerInconsistent
        expr: |
          etcd_syncer_consistent{job="etcd-syncer"} == 0
          unless on (job, instance) etcd_syncer_phase{job="etcd-syncer",phase="bootstrapping"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Readers of the destination see a source transaction half done
          runbook: docs/runbooks.md#etcdsyncerinconsistent

      - alert: EtcdSyncerLogFull
        expr: |
          etcd_syncer_log_full{job="etcd-syncer"} == 1
          or increase(etcd_syncer_log_dropped_appends_total{job="etcd-syncer"}[5m]) > 0
        labels: { severity: critical }
        annotations:
          summary: New entries are not taken, the local log is full or its disk hangs
          runbook: docs/runbooks.md#etcdsyncerlogfull

      - alert: EtcdSyncerLogGrowing
        # Half of --log-max-size as it is without the flag.
        expr: etcd_syncer_log_bytes{job="etcd-syncer"} > 4 * 1024 * 1024 * 1024
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The local log holds {{ $value | humanize1024 }}B
          runbook: docs/runbooks.md#etcdsyncerloggrowing

      - alert: EtcdSyncerSlowDisk
        expr: |
          histogram_quantile(0.99,
            sum by (job, instance, le) (rate(etcd_syncer_log_fsync_seconds_bucket{job="etcd-syncer"}[5m]))) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: fsync of the local log takes {{ $value | humanizeDuration }}
          runbook: docs/runbooks.md#etcdsyncerslowdisk

      - alert: EtcdSyncerEventLoopStall
        expr: etcd_syncer_event_loop_stall_seconds{job="etcd-syncer"} > 2.5
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The process stands still for {{ $value | humanizeDuration }}
          runbook: docs/runbooks.md#etcdsyncereventloopstall

      - alert: EtcdSyncerSeatTrouble
        # A counter that begins at 1 has no increase: its first appearance counts as one.
        expr: |
          increase(etcd_syncer_errors_total{job="etcd-syncer",code=~"SEAT_STOLEN|PEER_FORGED|PEER_NOT_DIALED|SNAPSHOT_REFUSED|SNAPSHOT_ROUNDS|SOURCE_SPACE|LOG_LOST|TLS_PEER_REFUSED"}[15m]) > 0
          or (etcd_syncer_errors_total{job="etcd-syncer",code=~"SEAT_STOLEN|PEER_FORGED|PEER_NOT_DIALED|SNAPSHOT_REFUSED|SNAPSHOT_ROUNDS|SOURCE_SPACE|LOG_LOST|TLS_PEER_REFUSED"} > 0
            unless etcd_syncer_errors_total{job="etcd-syncer"} offset 15m)
        labels: { severity: warning }
        annotations:
          summary: The seat is contested, not reached, lost its log or gets no snapshot ({{ $labels.code }})
          runbook: docs/runbooks.md#etcdsyncerseattrouble

      - alert: EtcdSyncerCertificates
        expr: |
          increase(etcd_syncer_errors_total{job="etcd-syncer",code=~"TLS_FILES|TLS_UNTRUSTED|TLS_EXPIRED|TLS_NAME|TLS_REFUSED|TLS_MISMATCH"}[15m]) > 0
          or (etcd_syncer_errors_total{job="etcd-syncer",code=~"TLS_FILES|TLS_UNTRUSTED|TLS_EXPIRED|TLS_NAME|TLS_REFUSED|TLS_MISMATCH"} > 0
            unless etcd_syncer_errors_total{job="etcd-syncer"} offset 15m)
        labels: { severity: warning }
        annotations:
          summary: Trouble with certificates ({{ $labels.code }})
          runbook: docs/runbooks.md#etcdsyncercertificates

      - alert: EtcdSyncerCertificateEnds
        # Put fewer days where certificates live for less than 90. cert-manager renews when a third of the time is left.
        expr: |
          (etcd_syncer_certificate_expiry_timestamp_seconds{job="etcd-syncer"}
            or etcd_syncer_server_certificate_expiry_timestamp_seconds{job="etcd-syncer"}) - time() < 30 * 24 * 3600
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: The certificate of {{ $labels.file }}{{ $labels.url }} ends in {{ $value | humanizeDuration }}
          runbook: docs/runbooks.md#etcdsyncercertificateends

      - alert: EtcdSyncerNotCarriedOver
        expr: etcd_syncer_auth_held{job="etcd-syncer"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} changes of users and roles are not at the destination'
          runbook: docs/runbooks.md#etcdsyncernotcarriedover

      - alert: EtcdSyncerAmbiguousEntry
        expr: |
          increase(etcd_syncer_entries_total{job="etcd-syncer",outcome="ambiguous"}[1h]) > 0
          or (etcd_syncer_entries_total{job="etcd-syncer",outcome="ambiguous"} > 0
            unless etcd_syncer_entries_total{job="etcd-syncer"} offset 1h)
        labels: { severity: warning }
        annotations:
          summary: Members of the source may disagree on an entry
          runbook: docs/runbooks.md#etcdsyncerambiguousentry

      - alert: EtcdSyncerLeasesLost
        # Most are found lost right after a long outage, before the first scrape: then the counter begins above 0.
        expr: |
          increase(etcd_syncer_leases_lost_total{job="etcd-syncer"}[15m]) > 0
          or (etcd_syncer_leases_lost_total{job="etcd-syncer"} > 0
            unless etcd_syncer_leases_lost_total{job="etcd-syncer"} offset 15m)
        labels: { severity: warning }
        annotations:
          summary: Leases had expired at the destination and were granted again
          runbook: docs/runbooks.md#etcdsyncerleaseslost

      - alert: EtcdSyncerEventsLost
        # One after an outage is usual, and mends itself.
        expr: increase(etcd_syncer_source_comparisons_total{job="etcd-syncer"}[1h]) > 3
        labels: { severity: warning }
        annotations:
          summary: Events of the source were missing again and again, and all its keys were compared each time
          runbook: docs/runbooks.md#etcdsyncereventslost

      - alert: EtcdSyncerZooKeeperSnapshots
        # One at each start is usual.
        expr: increase(etcd_syncer_zookeeper_snapshots_total{job="etcd-syncer"}[1h]) > 3
        labels: { severity: warning }
        annotations:
          summary: All nodes of ZooKeeper were read again and again
          runbook: docs/runbooks.md#etcdsyncerzookeepersnapshots

      - alert: EtcdSyncerMemberAbsent
        expr: |
          etcd_syncer_replica_members_absent{job="etcd-syncer"} > 0
          unless on (job, instance) etcd_syncer_phase{job="etcd-syncer",phase="promoted"} == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} members of the standby do not follow'
          runbook: docs/runbooks.md#etcdsyncermemberabsent

      - alert: EtcdSyncerAskedForVotes
        expr: |
          sum without (granted) (
            increase(etcd_syncer_votes_total{job="etcd-syncer"}[15m]) > 0
            or (etcd_syncer_votes_total{job="etcd-syncer"} > 0
              unless etcd_syncer_votes_total{job="etcd-syncer"} offset 15m)
          )
        labels: { severity: info }
        annotations:
          summary: A member of the source asks the learner for its vote
          runbook: docs/runbooks.md#etcdsynceraskedforvotes

      - alert: EtcdSyncerDifferences
        # One that wrote before and stands by now checks no more.
        expr: |
          sum by (job, instance) (etcd_syncer_check_differences{job="etcd-syncer"}) > 0
          unless on (job, instance) etcd_syncer_role{job="etcd-syncer",role="standby"} == 1
        labels: { severity: critical }
        annotations:
          summary: The last check found {{ $value }} differences between source and destination
          runbook: docs/runbooks.md#etcdsyncerdifferences

      - alert: EtcdSyncerChecksFail
        # The interval is 0 where no checks are made. A replica that takes over makes its first one within the hour.
        expr: |
          time() - (
            etcd_syncer_check_last_success_timestamp_seconds{job="etcd-syncer"} > 0
            or process_start_time_seconds{job="etcd-syncer"}
          ) > 2 * (etcd_syncer_check_interval_seconds{job="etcd-syncer"} > 0)
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: No check has gone through for {{ $value | humanizeDuration }}
          runbook: docs/runbooks.md#etcdsyncerchecksfail
