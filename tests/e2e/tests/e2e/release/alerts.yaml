# Cases for `promtool test rules`. Each lists all alerts that fire at a time, so the peers beside the faulty one must stay quiet.
rule_files: [../../../../../docs/install/prometheus-alerts.yaml]
evaluation_interval: 1m
tests:
  - name: a lost peer, while another does not know the figures
    interval: 1m
    input_series:
      - {series: 'up{job="cluster", instance="a"}', values: 0x130}
      - {series: 'ipfscluster_content_peers_silent{job="cluster", instance="b"}', values: 1x130}
      - {series: 'ipfscluster_content_peers_silent{job="cluster", instance="c"}', values: NaN NaN NaN NaN NaN NaN NaN}
      - {series: 'ipfscluster_content_pins_below_factor{job="cluster", instance="b"}', values: 9x130}
      - {series: 'ipfscluster_content_pins_below_factor{job="cluster", instance="c"}', values: NaN NaN NaN NaN NaN NaN NaN}
      - {series: 'ipfscluster_content_pins_below_minimum{job="cluster", instance="b"}', values: 2x130}
    promql_expr_test:
      - expr: &firing count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="ClusterPeerDown", instance="a"}', value: 1}
          - {labels: '{alertname="ClusterPeerSilent"}', value: 1}
      - expr: *firing
        eval_time: 61m
        exp_samples:
          - {labels: '{alertname="ClusterPeerDown", instance="a"}', value: 1}
          - {labels: '{alertname="ClusterPeerSilent"}', value: 1}
          - {labels: '{alertname="ClusterContentNotSafe"}', value: 1}
      - expr: *firing
        eval_time: 121m
        exp_samples:
          - {labels: '{alertname="ClusterPeerDown", instance="a"}', value: 1}
          - {labels: '{alertname="ClusterPeerSilent"}', value: 1}
          - {labels: '{alertname="ClusterContentNotSafe"}', value: 1}
          - {labels: '{alertname="ClusterContentBelowFactor"}', value: 1}
  - name: pins that stay where they do not belong, beside a spread that returns in time
    interval: 1m
    input_series:
      - {series: 'ipfscluster_content_pins_against_policy{job="cluster", instance="a"}', values: 1x130}
      - {series: 'ipfscluster_content_pins_lost_with_a_site{job="cluster", instance="a"}', values: 3x130}
      - {series: 'ipfscluster_content_pins_lost_with_a_site{job="cluster-2", instance="b"}', values: 3x50 0x80}
    promql_expr_test:
      - {expr: *firing, eval_time: 55m, exp_samples: []}
      - expr: *firing
        eval_time: 121m
        exp_samples:
          - {labels: '{alertname="ClusterContentAgainstPolicy"}', value: 1}
          - {labels: '{alertname="ClusterContentAtOneSite"}', value: 1}
  - name: content that heals in time
    interval: 1m
    input_series:
      - {series: 'ipfscluster_content_pins_below_factor{job="cluster", instance="a"}', values: 9x50 0x80}
      - {series: 'ipfscluster_content_pins_below_minimum{job="cluster", instance="a"}', values: 2x40 0x90}
    promql_expr_test:
      - expr: *firing
        eval_time: 45m
        exp_samples: []
      - expr: *firing
        eval_time: 125m
        exp_samples: []
  - name: a pin loses its last copy while another one arrives
    interval: 1m
    input_series:
      - {series: 'ipfscluster_content_pins_no_copy{job="cluster", instance="a"}', values: 1x9 2x9}
      - {series: 'ipfscluster_content_pins_arriving{job="cluster", instance="a"}', values: 1x19}
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples: []
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="ClusterContentHasNoCopy"}', value: 1}
  - name: only a Kubo can be down
    interval: 1m
    input_series:
      - {series: 'up{job="cluster", instance="embedded"}', values: 1x30}
      - {series: 'ipfscluster_node_blocks{job="cluster", instance="embedded"}', values: 0x30}
      - {series: 'up{job="cluster", instance="works"}', values: 1x30}
      - {series: 'ipfscluster_opencensus_io_http_client_completed_count{job="cluster", instance="works", http_client_status="200"}', values: 0+2x30}
      - {series: 'up{job="cluster", instance="stopped"}', values: 1x30}
      - {series: 'ipfscluster_opencensus_io_http_client_completed_count{job="cluster", instance="stopped", http_client_status="200"}', values: 0+2x5 10x25}
      - {series: 'up{job="cluster", instance="never"}', values: 1x30}
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="ClusterIpfsDaemonDown", instance="stopped"}', value: 1}
          - {labels: '{alertname="ClusterIpfsDaemonDown", instance="never"}', value: 1}
  - name: queues
    interval: 1m
    input_series:
      - {series: 'ipfscluster_pins_pin_queued{job="cluster", instance="grows"}', values: 200+10x70}
      - {series: 'ipfscluster_pins_pin_queued{job="cluster", instance="shrinks"}', values: 9000-10x70}
      - {series: 'ipfscluster_pins_pin_queued{job="cluster", instance="short"}', values: 1+1x70}
      - {series: 'ipfscluster_pins_pin_queued{job="cluster", instance="waits"}', values: 5x70}
      - {series: 'ipfscluster_pins_pinning{job="cluster", instance="waits"}', values: 0x70}
      - {series: 'ipfscluster_pins_pinning{job="cluster", instance="grows"}', values: 10x70}
      - {series: 'ipfscluster_pins_pin_error{job="cluster", instance="fails"}', values: 1x70}
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples: []
      - expr: *firing
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="ClusterQueueGrows", instance="grows"}', value: 1}
          - {labels: '{alertname="ClusterPinsWait", instance="waits"}', value: 1}
          - {labels: '{alertname="ClusterPinErrors", instance="fails"}', value: 1}
  - name: disks
    interval: 1m
    input_series:
      - {series: 'ipfscluster_informer_disk{job="cluster", instance="fills"}', values: 1000000-1000x200}
      - {series: 'ipfscluster_informer_disk{job="cluster", instance="slow"}', values: 1000000-10x200}
      - {series: 'ipfscluster_informer_disk{job="cluster", instance="outage"}', values: 1000000x60 0x140}
      - {series: 'ipfscluster_informer_disk{job="cluster", instance="reposize"}', values: -1000-1000x200}
      - {series: 'ipfscluster_content_fullest_peer_percent{job="cluster", instance="slow"}', values: 80x100 90x100}
    promql_expr_test:
      - expr: *firing
        eval_time: 90m
        exp_samples:
          - {labels: '{alertname="ClusterDiskFills", instance="fills"}', value: 1}
      - expr: *firing
        eval_time: 180m
        exp_samples:
          - {labels: '{alertname="ClusterDiskFills", instance="fills"}', value: 1}
          - {labels: '{alertname="ClusterDiskFull"}', value: 1}
  - name: damaged blocks
    interval: 1m
    input_series:
      - {series: 'ipfscluster_node_damaged_blocks{job="cluster", instance="rots"}', values: 0x5 1x90}
      - {series: 'ipfscluster_node_damaged_blocks{job="cluster", instance="restarted"}', values: 3x5 0x90}
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="ClusterBlocksDamaged", instance="rots"}', value: 1}
      - expr: *firing
        eval_time: 80m
        exp_samples: []
  - name: peers in trouble
    interval: 1m
    input_series:
      - {series: 'ipfscluster_pins{job="cluster", instance="a"}', values: 1000x40}
      - {series: 'ipfscluster_pins{job="cluster", instance="b"}', values: 995x5 900x35}
      - {series: 'ipfscluster_opencensus_io_http_server_response_count_by_status_code{job="cluster", instance="a", http_status="429"}', values: 0+1x40}
      - {series: 'process_open_fds{job="cluster", instance="a"}', values: 90x40}
      - {series: 'process_max_fds{job="cluster", instance="a"}', values: 100x40}
      - {series: 'process_open_fds{job="cluster", instance="b"}', values: 10x40}
      - {series: 'process_max_fds{job="cluster", instance="b"}', values: 100x40}
    promql_expr_test:
      - expr: *firing
        eval_time: 33m
        exp_samples:
          - {labels: '{alertname="ClusterTakesNoChanges", instance="a"}', value: 1}
          - {labels: '{alertname="ClusterFilesRunOut", instance="a"}', value: 1}
      - expr: *firing
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="ClusterTakesNoChanges", instance="a"}', value: 1}
          - {labels: '{alertname="ClusterFilesRunOut", instance="a"}', value: 1}
          - {labels: '{alertname="ClusterPinsetsDiffer"}', value: 1}
  - name: Raft loses its leader
    interval: 1m
    input_series:
      - {series: 'ipfscluster_raft_leader{job="cluster", instance="a"}', values: 1x10 0x10}
      - {series: 'ipfscluster_raft_leader{job="cluster", instance="b"}', values: 0x21}
      - {series: 'ipfscluster_raft_ready{job="cluster", instance="a"}', values: 1x21}
      - {series: 'ipfscluster_raft_ready{job="cluster", instance="b"}', values: 1x10 0x10}
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples: []
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="ClusterNoLeader"}', value: 1}
          - {labels: '{alertname="ClusterNotReady", instance="b"}', value: 1}
  - name: a renewal fails
    interval: 1m
    input_series:
      - {series: 'ipfscluster_certificates_overdue{job="cluster", instance="a"}', values: 0 1x200}
      - {series: 'ipfscluster_certificates_seconds_left{job="cluster", instance="a"}', values: 93600-60x200}
    promql_expr_test:
      - expr: *firing
        eval_time: 0m
        exp_samples: []
      - expr: *firing
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="ClusterCertificateOverdue", instance="a"}', value: 1}
      - expr: *firing
        eval_time: 190m
        exp_samples:
          - {labels: '{alertname="ClusterCertificateOverdue", instance="a"}', value: 1}
          - {labels: '{alertname="ClusterCertificateExpires", instance="a"}', value: 1}
  - name: a tenant's domain and content do not arrive
    interval: 1m
    input_series:
      - {series: 'ipfscluster_certificates_failing{job="cluster", instance="a"}', values: 1x1500}
      - {series: 'ipfscluster_content_pins_never_arrived{job="cluster", instance="a"}', values: 1x1500}
    promql_expr_test:
      - expr: *firing
        eval_time: 25h
        exp_samples:
          - {labels: '{alertname="ClusterCertificateFailing", instance="a"}', value: 1}
          - {labels: '{alertname="ClusterContentNeverArrived"}', value: 1}
  - name: a name is not renewed
    interval: 1m
    input_series:
      - {series: 'ipfscluster_names_lapsing{job="cluster", instance="a"}', values: 0 2x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples: []
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="ClusterNameLapses", instance="a"}', value: 1}
  - name: one disk of two fails, and is replaced
    interval: 1m
    input_series:
      - {series: 'ipfscluster_node_disk_failed{job="cluster", instance="a", disk="/mnt/a"}', values: 0 1x4 0x4}
      - {series: 'ipfscluster_node_disk_failed{job="cluster", instance="a", disk="/mnt/b"}', values: 0x10}
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples: []
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="ClusterDiskFailed", instance="a"}', value: 1}
      - expr: *firing
        eval_time: 8m
        exp_samples: []
