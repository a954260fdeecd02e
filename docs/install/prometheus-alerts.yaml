# Alert rules for Prometheus. Each cluster is one job, whose name begins with "cluster". Comments that begin with "Adapt" name
# values that depend on your cluster.
groups:
  - name: cluster
    rules:
      - alert: ClusterPeerDown
        expr: up{job=~"cluster.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} does not run, or serves no metrics"}

      - alert: ClusterPeerSilent
        # What the other peers see. So it also finds a peer that runs but is cut off, or that Prometheus does not know.
        expr: max by (job) (ipfscluster_content_peers_silent) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} peers that should hold pins do not answer: cluster-ctl health content"}

      - alert: ClusterIpfsDaemonDown
        # While the IPFS daemon works, the peer calls it at least every 30 s, so there are always recent replies. A peer with
        # an embedded node calls none.
        expr: >-
          up{job=~"cluster.*"} == 1
          unless on (job, instance) ipfscluster_node_blocks
          unless on (job, instance) rate(ipfscluster_opencensus_io_http_client_completed_count{http_client_status="200"}[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "the IPFS daemon of {{ $labels.instance }} does not reply"}

      - alert: ClusterContentBelowFactor
        # Adapt the time: it should be longer than repin_grace_period and the healing after it. A new pin counts until its
        # content has arrived, so raise the limit of this alert and the next one if pins arrive without a pause.
        expr: max by (job) (ipfscluster_content_pins_below_factor) > 0
        for: 2h
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} pins have fewer copies than they should: cluster-ctl health content"}

      - alert: ClusterContentNotSafe
        # Adapt the time, as above.
        expr: max by (job) (ipfscluster_content_pins_below_minimum) > 0
        for: 1h
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} pins have fewer copies than their minimum: cluster-ctl health content"}

      - alert: ClusterContentHasNoCopy
        # A new pin that is being fetched does not count. A peer of 0.6.0 does not say how many these are.
        expr: >-
          max by (job)
          ((ipfscluster_content_pins_no_copy - ipfscluster_content_pins_arriving) or ipfscluster_content_pins_no_copy) > 0
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} pins have no living copy: cluster-ctl pin ls --health no-copy"}

      - alert: ClusterContentAgainstPolicy
        # Adapt the time: after a change of a policy, its pins count until they have moved.
        expr: max by (job) (ipfscluster_content_pins_against_policy) > 0
        for: 1h
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} pins break their policy: cluster-ctl pin ls --health against-policy"}

      - alert: ClusterContentAtOneSite
        # Adapt the time: it should be longer than repin_grace_period and the moves after an outage.
        expr: max by (job) (ipfscluster_content_pins_lost_with_a_site) > 0
        for: 2h
        labels: {severity: warning}
        annotations: {summary: "the loss of one site would cost {{ $value }} pins: cluster-ctl health content"}

      - alert: ClusterPinErrors
        expr: ipfscluster_pins_pin_error > 0
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} pins fail on {{ $labels.instance }}: cluster-ctl status --filter pin_error"}

      - alert: ClusterPinsWait
        expr: ipfscluster_pins_pin_queued > 0 and ipfscluster_pins_pinning == 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} pins wait on {{ $labels.instance }}, and its IPFS daemon works on none"}

      - alert: ClusterQueueGrows
        # Adapt the limit of 100 pins. A long queue that shrinks is no problem.
        expr: ipfscluster_pins_pin_queued > 100 and deriv(ipfscluster_pins_pin_queued[15m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} pins wait on {{ $labels.instance }}, and they arrive faster than it pins them"}

      - alert: ClusterDiskFull
        expr: max by (job) (ipfscluster_content_fullest_peer_percent) > 85
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "a peer is {{ $value | humanize }} % full: cluster-ctl health content"}

      - alert: ClusterDiskFills
        # Only with metric_type = "freespace". The metric is 0 while the IPFS daemon is down, which must not count as a trend.
        expr: predict_linear((ipfscluster_informer_disk > 0)[6h:5m], 24 * 3600) < 0
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "at this rate, {{ $labels.instance }} is full within a day"}

      - alert: ClusterDiskFailed
        expr: ipfscluster_node_disk_failed > 0
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "the disk {{ $labels.disk }} of {{ $labels.instance }} has failed: see `cluster-ctl disks ls`"}

      - alert: ClusterBlocksDamaged
        expr: delta(ipfscluster_node_damaged_blocks[1h]) > 0
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has found damaged blocks: check its disk"}

      - alert: ClusterPinsetsDiffer
        # Adapt the limit: here, the peers' numbers of pins may differ by 1 %.
        expr: >-
          max by (job) (ipfscluster_pins) - min by (job) (ipfscluster_pins)
          > 0.01 * max by (job) (ipfscluster_pins)
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "the peers do not agree on the pinset: see cluster-ctl health crdt, or health raft"}

      - alert: ClusterTakesNoChanges
        # A peer answers 429 while it accepts no changes, for instance because its disk is full.
        expr: >-
          sum by (job, instance)
          (rate(ipfscluster_opencensus_io_http_server_response_count_by_status_code{http_status="429"}[5m])) > 0
        for: 10m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} answers 429: its log says why"}

      - alert: ClusterFilesRunOut
        expr: process_open_fds{job=~"cluster.*"} / process_max_fds{job=~"cluster.*"} > 0.8
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} uses over 80 % of the file descriptors that it may open: raise LimitNOFILE"}

      - alert: ClusterNameLapses
        expr: ipfscluster_names_lapsing > 0
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} published names are about to lapse: cluster-ctl name ls on {{ $labels.instance }} says why"}

      - alert: ClusterCertificateOverdue
        expr: ipfscluster_certificates_overdue > 0
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} lacks a certificate, or has not renewed it: cluster-service doctor says why"}

      - alert: ClusterCertificateFailing
        expr: ipfscluster_certificates_failing > 0
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} cannot get {{ $value }} certificates: cluster-ctl health certificates says which, and why"}

      - alert: ClusterContentNeverArrived
        expr: max by (job) (ipfscluster_content_pins_never_arrived) > 0
        for: 24h
        labels: {severity: info}
        annotations: {summary: "{{ $value }} pins wait for content that has never arrived: cluster-ctl pin ls --health never-arrived"}

      - alert: ClusterCertificateExpires
        expr: ipfscluster_certificates_seconds_left < 24 * 3600
        for: 1h
        labels: {severity: critical}
        annotations: {summary: "a certificate of {{ $labels.instance }} is missing, or ends within a day: cluster-service doctor says why"}

      # This alert and the next one are only for clusters with Raft.
      - alert: ClusterNoLeader
        expr: sum by (job) (ipfscluster_raft_leader) != 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} peers say that they are the leader: changes wait until there is exactly one"}

      - alert: ClusterNotReady
        expr: ipfscluster_raft_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} answers reads of the pinset with 503: cluster-ctl health raft"}
