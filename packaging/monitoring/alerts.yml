# Alert rules for Prometheus. They assume one scrape job for each cluster, with "patina" in its name.
groups:
  - name: patina
    rules:
      - alert: PatinaNodeDown
        expr: up{job=~".*patina.*"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer scrapes"
          description: >-
            Check the machine and the node's log, and start it again. If the host is gone for good, run `patina members
            forget NAME` on another member.
      - alert: PatinaNodeRestarting
        # A node that dies before its second scrape shows only in `up`.
        expr: resets(patina_uptime_seconds[15m]) >= 3 or resets(up{job=~".*patina.*"}[15m]) >= 3
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has gone down three times in 15 minutes"
          description: >-
            The last lines of each run's log say why. If they say nothing, look for kills for lack of memory.
      - alert: PatinaClusterMissing
        expr: >-
          (group by (job) (max_over_time(up{job=~".*patina.*"}[1d])) unless group by (job) (up))
          or absent_over_time(up{job=~".*patina.*"}[1d])
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus has no targets for the cluster {{ $labels.job }}"
          description: >-
            No other alert can fire for it. Check that its nodes exist, and that service discovery finds them.
      - alert: PatinaNotReady
        expr: patina_ready == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          description: >-
            `patina status` gives the reason. A node that is joining or being rebuilt needs only time. One that is
            refused, or cannot store writes, needs a certificate, the right seeds or disk space.
      - alert: PatinaWritesNotShared
        expr: patina_unshared_versions > 0 and on (job, instance) patina_members{state="alive"} == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has writes that no peer holds"
          description: >-
            These writes are lost if this disk is, so do not replace the host. `patina doctor` says why it reaches no
            peer. Send clients to other nodes meanwhile. For a cluster of one node, remove this rule.
      - alert: PatinaMemberDown
        expr: max by (job) (patina_members{state="down"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has members that are down"
          description: >-
            `patina members` names them. They hold up `wait=decided` and the purging of deleted rows. Start them, repair
            the network, or run `patina members forget NAME` for a host that is gone.
      - alert: PatinaReplicationSlow
        expr: patina_propagation_lag_p99_seconds > 10
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} receives writes late"
          description: >-
            `patina sync-state` shows the lag of each actor. If one stands out, check its clock and network. If all do,
            this node's disk or CPU is too slow for the cluster's writes.
      - alert: PatinaPeerStalled
        expr: patina_transport_stalled_peers > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has peers that answer pings but take no data"
          description: >-
            `patina doctor` names them. Look for a path that drops large packets, and open the gossip port for TCP as
            well as UDP.
      - alert: PatinaVersionsNotApplied
        expr: patina_db_failed_versions + patina_db_quarantined_versions > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} holds versions that it cannot apply"
          description: >-
            Its rows differ from other nodes' meanwhile. `patina status` names missing tables and columns: deploy the
            schema files. `patina quarantine` lists versions whose merge failed.
      - alert: PatinaRevokedWrites
        expr: patina_void_versions > 0
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} holds later writes of a revoked member"
          description: >-
            It does not replicate until it is rebuilt from a member that has none. Reconnect such a member. If none is
            left, run `patina members revoke NAME --keep-writes` here, and repair the rows.
      - alert: PatinaWritesLeftOut
        expr: patina_db_left_out > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has writes that were left out"
          description: >-
            They were acknowledged, but are in no table. Read them with `patina left-out`, and apply or discard each.
      - alert: PatinaConflicts
        expr: max by (job) (patina_db_conflicts) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has rows that break a constraint"
          description: >-
            Concurrent writes have broken UNIQUE, CHECK or a foreign key. Select from the table patina_conflicts, and
            update or delete those rows on any node.
      - alert: PatinaDataDamaged
        expr: patina_db_scrub_damage > 0 or increase(patina_divergences_total[1h]) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has damaged or diverging data"
          description: >-
            Run `patina doctor --deep`, and check the disk. A divergence repairs itself. If the file is damaged, stop
            the node, move the file away, and let the node fetch the data from its peers.
      - alert: PatinaStoreFailing
        expr: increase(patina_store_failures_total[5m]) > 0
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot store its peers' writes"
          description: >-
            The log gives the reason, usually a full disk. Make room; the node then catches up by itself.
      - alert: PatinaWalLarge
        expr: patina_db_wal_bytes > 1e9
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has a write-ahead log of over 1 GB"
          description: >-
            A long query, or another program that reads the file, blocks checkpoints. End it. Never delete the -wal
            file.
      - alert: PatinaBackupFailing
        expr: patina_backup_failing == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot make backups"
          description: >-
            The log gives the reason, and `patina doctor` tests the target. Check its credentials and free space.
      - alert: PatinaCertificateExpiring
        expr: patina_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has a certificate that expires within 14 days"
          description: >-
            Peers will then refuse the node. If it joined by token, start an issuer. Otherwise run `patina tls rotate`
            and `patina reload`. If the file is the authority's, replace the authority.
      - alert: PatinaRenewalOverdue
        expr: patina_certificate_renewal_overdue_seconds > 86400
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has failed to renew its certificate for a day"
          description: >-
            The log gives the reason. Make sure that an issuer runs, and that this host reaches its gossip port over
            TCP.
      - alert: PatinaBadSignatures
        expr: increase(patina_seals_rejected_total[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has rejected versions without a valid signature"
          description: >-
            The log names the peer. Check that it has gossip.sign on. If the host may be stolen, run `patina members
            revoke NAME`.
      - alert: PatinaClockAhead
        expr: increase(patina_far_future_stamps_total[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} receives writes stamped in the future"
          description: >-
            Such writes win over later ones. `patina doctor` names the node whose clock is off: repair its NTP.
      - alert: PatinaNoLeader
        expr: max by (job) (patina_agreement_leader) == 0 and max by (job) (patina_agreement_voter) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} has voters but no leader"
          description: >-
            Locks and agreed keys fail. `patina agreement status` names the missing voters: start them. Use `patina
            agreement recover` only if a majority is gone for good.
      - alert: PatinaNoSpareVoter
        expr: patina_agreement_spare_voters == 0 and patina_agreement_leader == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} leads voters of which no more may fail"
          description: >-
            Start the missing voter, or give its vote to another member with `patina agreement replace OLD NEW`. A group
            needs three voters to survive a failure.
      - alert: PatinaSequencesLow
        expr: patina_sequence_reserve_low == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot get more sequence numbers"
          description: >-
            Inserts will fail when its reserve is used up. `patina doctor` names the members that it waits for: start
            them, or forget them.
      - alert: PatinaOverloaded
        expr: patina_swim_pace > 1 or patina_event_loop_delay_p99_seconds > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is overloaded"
          description: >-
            It answers late, and finds crashed members late. Give it more CPU, or spread its clients over more nodes.
      # Whatever a node lists and nobody has mended, including the codes that have no rule above.
      - alert: PatinaProblemLasts
        expr: patina_problems > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has reported {{ $labels.code }} for an hour"
          description: >-
            `patina status` on that node describes the problem, and gives its remedy.
