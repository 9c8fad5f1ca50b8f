# All alarms, for vmalert or Prometheus. sp-alarms(7) is made of this file by tests/alarms/page.sh;
# tests/alarms/cases.txt has two cases for each rule. Both rely on the layout.
#
# Labels: severity is warning, critical or unknown; sc says that somebody is to be called; source
# says who has to be heard for the alarm to be true, so that its silence is not taken for a cure.
# Annotations: summary is the sentence, fix the command to begin with, when the condition in words,
# see the sections of sp-recovery(7).
#
# - Each series is read through a window, as the two engines look back differently without one.
#   15s: what a node tells of itself. 30s: figures of the cluster, which bridges a move of
#   management. 3m: care. 10m: what changes slowly. A series that ends is seen for its window, so
#   `for` is longer than that where only its presence counts.
# - Figures of the cluster lose the labels of the node that tells them by `max by`, at once.
# - No critical alarm follows from silence alone.
# - No increase(), changes() or predict_linear(): the engines differ at the start of a series.
groups:
  - name: service
    interval: 10s
    rules:
      - alert: NoQuorum
        expr: |
          (
            max by (cluster) (last_over_time(sp_beacon_quorum[15s])) == 0
            or avg by (cluster) (max_over_time(up{job="sp"}[15s])) > 0.5
          )
          unless on (cluster) last_over_time(sp_beacon_quorum[15s]) == 1
        for: 30s
        labels: {severity: critical, sc: "yes"}
        annotations:
          summary: 'no quorum: all reads and writes hang'
          when: 'The beacons (monitors) have no quorum, so all reads and writes hang. Either a beacon reports that it has no quorum, or most nodes answer and none of them reports a quorum.'
          fix: 'sp-status'
          see: 'NO-QUORUM STATE-LOST'
      - alert: NotServing
        expr: |
          max by (cluster) (last_over_time(sp_sets{state="waiting"}[30s])) > 0
        for: 1m
        labels: {severity: critical, sc: "yes", source: management}
        annotations:
          summary: '{{ $value | printf "%.0f" }} disk sets do not serve: their users wait'
          when: 'At least one disk set (the disks that hold copies of the same data) serves neither reads nor writes. Applications that use this data hang.'
          fix: 'sp-status'
          see: 'SETS-DOWN'
      - alert: BandsDown
        expr: |
          max by (cluster) (last_over_time(sp_bands{state="down"}[30s])) > 0
        for: 1m
        labels: {severity: critical, sc: "yes", source: management}
        annotations:
          summary: '{{ $value | printf "%.0f" }} bands have too few columns: reads of coded data wait'
          when: 'Some erasure-coded data (a band) lacks more than two of its shards (columns), so reads of that data wait.'
          fix: 'sp-status'
          see: 'BANDS-DOWN'
      - alert: RequestsStuck
        expr: |
          max by (cluster, node, service) (last_over_time(sp_client_oldest_request_seconds[15s])) > 10
        for: 30s
        labels: {severity: critical, sc: "yes", source: node}
        annotations:
          summary: 'a request of {{ $labels.service }} on node {{ $labels.node }} has waited for {{ $value | printf "%.0f" }} s'
          when: 'A request to a volume has been waiting for more than 10 seconds.'
          fix: 'sp-status'
          see: 'REQUESTS-WAIT'
      - alert: RequestsWait
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="REQUESTS-WAIT", severity="critical"}[30s])) > 0
          unless on (cluster) max_over_time(sp_client_oldest_request_seconds[1m]) > 10
        for: 1m
        labels: {severity: critical, sc: "yes", source: management}
        annotations:
          summary: 'requests wait for longer than they should'
          when: 'sp-status reports waiting requests that the alarm RequestsStuck does not cover.'
          fix: 'sp-status'
          see: 'REQUESTS-WAIT'
      - alert: SlowWrites
        expr: |
          1000 * sum by (cluster) (rate(sp_client_latency_seconds_sum{op="write"}[1m]))
            / sum by (cluster) (rate(sp_client_latency_seconds_count{op="write"}[1m])) > 100
        for: 2m
        labels: {severity: critical, sc: "yes"}
        annotations:
          summary: 'writes take {{ $value | printf "%.0f" }} ms on average'
          when: 'The mean latency of all writes in the cluster is above 100 ms.'
          fix: 'sp-top disks'
      - alert: ClientDown
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="CLIENT-DOWN", severity="critical"}[30s])) > 0
        for: 1m
        labels: {severity: critical, sc: "yes", source: management}
        annotations:
          summary: 'sp-block is down on a node with attached volumes: their users wait'
          when: 'A node is up and has attached block devices, but sp-block, which serves them, is down.'
          fix: 'sp-status'
          see: 'CLIENT-DOWN'
      - alert: HostDown
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="HOST-DOWN", severity="warning"}[30s])) > 0
        for: 5m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'a host with attached volumes is down'
          when: 'A host that is no node does not answer, and has volumes attached.'
          fix: 'sp-host list'
          see: 'HOST-DOWN'
      - alert: PlanHeld
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="PLAN-HELD", severity="critical"}[30s])) > 0
        for: 2m
        labels: {severity: critical, sc: "yes", source: management}
        annotations:
          summary: 'volumes cannot be used, because another site may run their plan'
          when: 'Volumes of a fail-over plan are in use, and the other site has taken the plan over, or has not answered since an outage of this cluster.'
          fix: 'sp-status'
          see: 'PLAN-HELD'
      - alert: DeviceSmall
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="DEVICE-SMALL", severity="warning"}[30s])) > 0
        for: 5m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'a device is smaller than its volume'
          when: 'An attached volume has grown, and its block device still has the earlier size.'
          fix: 'sp-status'
          see: 'DEVICE-SMALL'
      - alert: ExportUnserved
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="EXPORT-UNSERVED", severity="critical"}[30s])) > 0
        for: 1m
        labels: {severity: critical, sc: "yes", source: management}
        annotations:
          summary: 'an export or a share has no owner: its hosts wait'
          when: 'An exported volume or an NFS share is not served, because all NVMe/TCP, iSCSI or NFS services that could serve it are down.'
          fix: 'sp-status'
          see: 'EXPORT-UNSERVED'
      - alert: MoveWaits
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="MOVE-WAITS", severity="critical"}[30s])) > 0
        for: 1m
        labels: {severity: critical, sc: "yes", source: management}
        annotations:
          summary: 'volumes wait for the cluster that they move to'
          when: 'Volumes cannot be used, because they may belong to another member of the system, and that member does not answer or does not take them.'
          fix: 'sp-volume moving'
          see: 'MOVE-WAITS'
      - alert: StateOld
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="STATE-OLD", severity="critical"}[30s])) > 0
        for: 1m
        labels: {severity: critical, sc: "yes", source: management}
        annotations:
          summary: 'disks know a newer state than the beacons, and serve nothing'
          when: 'The beacons (monitors) hold an older cluster configuration than the one that the disks have already seen. These disks serve no data.'
          fix: 'sp-status'
          see: 'STATE-OLD'
      - alert: ReadOnlySets
        expr: |
          max by (cluster) (last_over_time(sp_sets{state="read_only"}[30s])) > 0
        for: 1m
        labels: {severity: critical, source: management}
        annotations:
          summary: '{{ $value | printf "%.0f" }} disk sets have fewer than min_copies: writes wait'
          when: 'Some data has fewer copies in service than the setting min_copies of its template requires, so writes to that data wait.'
          fix: 'sp-status'
          see: 'WRITES-WAIT'
      - alert: BlocksLost
        expr: |
          max by (cluster) (last_over_time(sp_lost_ranges[30s])) > 0
          or max by (cluster) (last_over_time(sp_findings{code="DATA-LOST", severity="critical"}[30s])) > 0
        labels: {severity: critical, source: management}
        annotations:
          summary: 'blocks are damaged in every copy: reads of them are errors'
          when: 'A range of data has no intact copy.'
          fix: 'sp-status'
          see: 'DATA-LOST'
      - alert: StripesLost
        expr: |
          max by (cluster) (last_over_time(sp_stripes{state="lost"}[30s])) > 0
        labels: {severity: critical, source: management}
        annotations:
          summary: 'more is gone of {{ $value | printf "%.0f" }} stripes than can be computed'
          when: 'Some erasure-coded data cannot be reconstructed, because the block at the same position of a stripe is lost in more than two shards (columns).'
          fix: 'sp-status'
          see: 'STRIPES-LOST'
      # A standby that lives would take over: so beside one, the active service is on a silent node.
      - alert: ManagementInactive
        expr: |
          (
            max by (cluster) (last_over_time(sp_beacon_quorum[15s])) == 1
            or max by (cluster) (last_over_time(sp_service_up{kind="mgmt"}[15s])) == 0
          )
          unless on (cluster) last_over_time(sp_mgmt_active[15s]) == 1
          unless on (cluster) (
            last_over_time(sp_service_up{kind="mgmt"}[15s]) == 1
            and on (cluster) max_over_time(up{job="sp"}[15s]) == 0
          )
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'no management service is active: nothing can be changed'
          when: 'On the nodes that answer, either all management services are down, or none is active although the cluster has a quorum.'
          fix: 'systemctl start sp-mgmt'
          see: 'SERVICE-DOWN NODE-APART'
      - alert: ManagementStuck
        expr: |
          max by (cluster, node) (last_over_time(sp_mgmt_oldest_request_seconds[15s])) > 60
        for: 20s
        labels: {severity: critical, source: node}
        annotations:
          summary: 'a request to the control API on node {{ $labels.node }} has waited for {{ $value | printf "%.0f" }} s'
          when: 'A request to the control API has had no answer for more than a minute.'
          fix: 'journalctl -u sp-mgmt'

  - name: hardware
    interval: 10s
    rules:
      - alert: FaultSetsDown
        expr: |
          count by (cluster) (count by (cluster, fault_set) (
            max by (cluster, node, disk, fault_set) (last_over_time(sp_cluster_disk_up[30s])) == 0
            unless on (cluster, node) last_over_time(sp_cluster_node_maintenance[30s]) == 1
          )) > 1
        for: 2m
        labels: {severity: critical, source: management}
        annotations:
          summary: 'nodes, servers or disks are down in {{ $value | printf "%.0f" }} fault sets'
          when: 'Disks are out of service in two or more fault sets (failure domains, such as racks). Disks on nodes in maintenance are not counted.'
          fix: 'sp-status'
          see: 'FAULT-SETS-DOWN NODE-DOWN DISK-DOWN'
      - alert: RoomDown
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="ROOM-DOWN"}[30s])) > 0
        for: 1m
        labels: {severity: critical, source: management}
        annotations:
          summary: 'one of the two rooms is down: stop nothing in the other'
          when: 'No disk of a room is in service, and the room is not in maintenance.'
          fix: 'sp-status'
          see: 'ROOM-DOWN'
      - alert: BandsWithoutSpare
        expr: |
          max by (cluster) (last_over_time(sp_bands{state="no_spare"}[30s])) > 0
          and on (cluster) last_over_time(sp_findings{code="COLUMNS-MISSING"}[30s]) > 0
        for: 2m
        labels: {severity: critical, source: management}
        annotations:
          summary: '{{ $value | printf "%.0f" }} bands stand no more loss: stop nothing'
          when: 'Some erasure-coded data (bands) lacks shards (columns), and cannot survive the loss of one more node or disk. The alarm does not fire if only columns on nodes in maintenance are missing.'
          fix: 'sp-status'
          see: 'COLUMNS-MISSING'
      - alert: NodeDown
        expr: |
          max by (cluster, node, name) (last_over_time(sp_cluster_node_up[30s])) == 0
          unless on (cluster, node) last_over_time(sp_cluster_node_maintenance[30s]) == 1
        for: 2m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'node {{ $labels.node }} ({{ $labels.name }}) is down'
          when: 'A node is down. Either it is not in maintenance, or its maintenance time has passed.'
          fix: 'sp-check node {{ $labels.node }}'
          see: 'NODE-DOWN MAINTENANCE'
      - alert: ServerDown
        expr: |
          max by (cluster, node, service) (last_over_time(sp_cluster_service_up{kind="server"}[30s])) == 0
          unless on (cluster, node) max by (cluster, node) (last_over_time(sp_cluster_node_up[30s])) == 0
          unless on (cluster, node) last_over_time(sp_cluster_node_maintenance[30s]) == 1
        for: 2m
        labels: {severity: warning, source: management}
        annotations:
          summary: '{{ $labels.service }} on node {{ $labels.node }} is down, with its disks'
          when: 'A server is down, although its node is up and not in maintenance.'
          fix: 'sp-check node {{ $labels.node }}'
          see: 'SERVICE-DOWN'
      # With the finding: a target service that has lost its portals is not missed.
      - alert: ServiceDown
        expr: |
          (
            max by (cluster, node, service) (last_over_time(sp_cluster_service_up{kind!~"server|block"}[30s])) == 0
            and on (cluster) last_over_time(sp_findings{code="SERVICE-DOWN"}[30s]) > 0
          )
          unless on (cluster, node) max by (cluster, node) (last_over_time(sp_cluster_node_up[30s])) == 0
          unless on (cluster, node) last_over_time(sp_cluster_node_maintenance[30s]) == 1
        for: 2m
        labels: {severity: warning, source: management}
        annotations:
          summary: '{{ $labels.service }} on node {{ $labels.node }} is down'
          when: 'A management service or a target service (NVMe/TCP, iSCSI or NFS gateway) is down, although its node is up and not in maintenance.'
          fix: 'sp-check node {{ $labels.node }}'
          see: 'SERVICE-DOWN'
      # One that is being tested is down as well. What is retired meanwhile goes on as DiskRetired.
      - alert: DiskDown
        expr: |
          max by (cluster, node, disk) (last_over_time(sp_cluster_disk_up[30s])) == 0
          unless on (cluster, disk) last_over_time(sp_cluster_disk_retired[30s]) == 1
          unless on (cluster, node) max by (cluster, node, service) (last_over_time(sp_cluster_service_up{kind="server"}[30s])) == 0
          unless on (cluster, node) max by (cluster, node) (last_over_time(sp_cluster_node_up[30s])) == 0
          unless on (cluster, node) last_over_time(sp_cluster_node_maintenance[30s]) == 1
        for: 2m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'disk {{ $labels.disk }} on node {{ $labels.node }} is down'
          when: 'A disk is missing, or was taken out of service for a test. Its node is up and not in maintenance, and all servers of the node are running.'
          fix: 'sp-check disk {{ $labels.disk }}'
          see: 'DISK-DOWN DISK-TESTED'
      - alert: DiskRetired
        expr: |
          max by (cluster, node, disk) (last_over_time(sp_cluster_disk_retired[30s])) == 1
          unless on (cluster, node) last_over_time(sp_cluster_node_maintenance[30s]) == 1
        labels: {severity: warning, source: management}
        annotations:
          summary: 'disk {{ $labels.disk }} on node {{ $labels.node }} has failed permanently: replace it'
          when: 'A disk has failed permanently and was retired. Its node is not in maintenance.'
          fix: 'sp-check disk {{ $labels.disk }}'
          see: 'DISK-RETIRED'
      - alert: DiskRefused
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="DISK-REFUSED", severity="warning"}[30s])) > 0
        for: 2m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'a device is not taken for the disk that it says it is'
          when: 'A server refuses a device, because the device is a clone of a disk or belongs to another cluster.'
          fix: 'sp-status'
          see: 'DISK-REFUSED'
      - alert: DiskLocked
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="DISK-LOCKED", severity="warning"}[30s])) > 0
        for: 2m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'an encrypted disk is locked: do not format it'
          when: 'A server has no secret that opens one of its encrypted disks.'
          fix: 'sp-encrypt status'
          see: 'DISK-LOCKED'
      - alert: EncryptionTrouble
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="ENCRYPTION", severity="warning"}[30s])) > 0
        for: 5m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'a key of encrypted disks is missing or outdated, or a conversion has stopped'
          when: 'A node has lost its disk secret, a disk needs the previous recovery key, or a disk cannot be encrypted.'
          fix: 'sp-encrypt status'
          see: 'ENCRYPTION'
      - alert: LinkDown
        expr: |
          max by (cluster, node) (last_over_time(sp_cluster_links_down[30s])) > 0
          unless on (cluster, node) last_over_time(sp_cluster_node_maintenance[30s]) == 1
        for: 2m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'node {{ $labels.node }} cannot reach {{ $value | printf "%.0f" }} services that are up'
          when: 'A service on a node that is not in maintenance cannot reach another service.'
          fix: 'sp-status'
          see: 'NETWORK'
      - alert: NetworkDown
        expr: |
          max by (cluster, network, place) (last_over_time(sp_cluster_network_fault{state=~"down|twice"}[30s])) > 0
        for: 30s
        labels: {severity: warning, source: management}
        annotations:
          summary: 'network {{ $labels.network }} is down {{ $labels.place }}'
          when: 'A network carries nothing between some nodes that are up.'
          fix: 'sp-node networks'
          see: 'NETWORK-DOWN'
      - alert: NetworkMtu
        expr: |
          max by (cluster, network, place) (last_over_time(sp_cluster_network_fault{state="mtu"}[30s])) > 0
        for: 30s
        labels: {severity: warning, source: management}
        annotations:
          summary: 'network {{ $labels.network }} drops large packets {{ $labels.place }}'
          when: 'A network passes small packets and drops large ones.'
          fix: 'sp-node networks'
          see: 'NETWORK-MTU'
      - alert: NetworkLoss
        expr: |
          max by (cluster, network, place) (last_over_time(sp_cluster_network_fault{state="loss"}[30s])) > 0
        for: 30s
        labels: {severity: warning, source: management}
        annotations:
          summary: 'network {{ $labels.network }} loses packets {{ $labels.place }}'
          when: 'A network loses more than about 0.3 % of the packets.'
          fix: 'sp-node networks'
          see: 'NETWORK-LOSS'
      - alert: NetworkSlow
        expr: |
          max by (cluster, network, place) (last_over_time(sp_cluster_network_fault{state="slow"}[30s])) > 0
        for: 5m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'network {{ $labels.network }} is slow {{ $labels.place }}'
          when: 'A network has a much longer round trip than another network between the same nodes.'
          fix: 'sp-node networks'
          see: 'NETWORK-SLOW'
      - alert: NetworkFlaps
        expr: |
          max by (cluster, network, place) (last_over_time(sp_cluster_network_fault{state="flaps"}[30s])) > 0
        for: 30s
        labels: {severity: warning, source: management}
        annotations:
          summary: 'network {{ $labels.network }} fails and returns repeatedly {{ $labels.place }}'
          when: 'A network has failed three times within a minute.'
          fix: 'sp-node networks'
          see: 'NETWORK-FLAPS'
      - alert: NetworkDamage
        expr: |
          max by (cluster, network, place) (last_over_time(sp_cluster_network_fault{state="damage"}[30s])) > 0
        for: 30s
        labels: {severity: warning, source: management}
        annotations:
          summary: 'network {{ $labels.network }} changes bytes {{ $labels.place }}'
          when: 'A network delivers packets whose bytes have changed.'
          fix: 'sp-node networks'
          see: 'NETWORK-DAMAGE'
      - alert: NetworkSetup
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="NETWORK-SETUP", severity="warning"}[30s])) > 0
        for: 5m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'a node does not use the addresses of its sp.toml'
          when: 'A node has refused its new addresses.'
          fix: 'sp-status'
          see: 'NETWORK-SETUP'
      - alert: QuorumThin
        expr: |
          (
            sum by (cluster) (
              max by (cluster, node) (last_over_time(sp_cluster_node_voting[30s]))
              * max by (cluster, node) (last_over_time(sp_cluster_node_up[30s]))
            )
            <= floor(sum by (cluster) (max by (cluster, node) (last_over_time(sp_cluster_node_voting[30s]))) / 2) + 1
          )
          and on (cluster) (
            (
              max by (cluster, node) (last_over_time(sp_cluster_node_up[30s])) == 0
              and on (cluster, node) last_over_time(sp_cluster_node_voting[30s]) == 1
            )
            unless on (cluster, node) last_over_time(sp_cluster_node_maintenance[30s]) == 1
          )
        for: 5m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'one more voting node that is lost stops the cluster: reboot none'
          when: 'A voting node is down and not in maintenance. The quorum needs all remaining voting nodes.'
          fix: 'sp-node list'
          see: 'NODE-DOWN'
      - alert: NodeStuck
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="NODE-STUCK", severity="warning"}[30s])) > 0
        for: 2m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'a node answers, but does not store the agreed state'
          when: 'The beacon of a node does not store changes that the other beacons have stored. Usually the disk of its state directory hangs.'
          fix: 'sp-status'
          see: 'NODE-STUCK'
      - alert: StateDirFull
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="STATE-DIR-FULL", severity="warning"}[30s])) > 0
        for: 2m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'the state directory of a node is nearly full'
          when: 'The file system of a state directory has less than 1 GiB and less than 10 % of free space. Without space, the beacon of the node stops.'
          fix: 'sp-status'
          see: 'STATE-DIR-FULL'
      - alert: NodeCannotStart
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="CANNOT-START", severity="warning"}[30s])) > 0
        for: 10m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'the services of a node would not start again'
          when: 'A node runs, but its configuration or its keys have changed so that it would stay down after a reboot.'
          fix: 'sp-status'
          see: 'CANNOT-START'
      - alert: SinglePointOfFailure
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="SINGLE-POINT", severity="warning"}[30s])) > 0
        for: 15m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'the loss of one node would end the quorum or the management'
          when: 'The cluster has three nodes or more, but fewer than three votes or only one management service.'
          fix: 'sp-status'
          see: 'SINGLE-POINT'
      - alert: RoomLossNotSurvived
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="ROOM-SETUP", severity="warning"}[30s])) > 0
        for: 15m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'the cluster would not survive the loss of a room'
          when: 'The cluster has two rooms, but its votes, its witness, its management services or its copies depend on one.'
          fix: 'sp-status'
          see: 'ROOM-SETUP'
      - alert: NodeTwice
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="NODE-TWICE", severity="warning"}[30s])) > 0
        for: 2m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'two hosts or processes have one number'
          when: 'A second process uses the node or service number of a running process. The cluster refuses the second process.'
          fix: 'sp-status'
          see: 'NODE-TWICE'
      - alert: ClockOff
        expr: |
          max by (cluster, node) (abs(last_over_time(sp_cluster_node_clock_ahead_seconds[30s]))) > 1
          unless on (cluster, node) last_over_time(sp_cluster_node_maintenance[30s]) == 1
        for: 5m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'the clock of node {{ $labels.node }} is {{ $value | printf "%.0f" }} s off'
          when: 'The clock of a node differs from the cluster time by more than 1 second, and the node is not in maintenance.'
          fix: 'timedatectl set-ntp true'
          see: 'CLOCK-WRONG'
      - alert: ClocksLeapt
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="CLOCK-WRONG", severity="warning"}[30s])) > 0
          unless on (cluster) abs(last_over_time(sp_cluster_node_clock_ahead_seconds[30s])) > 1
        for: 5m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'the clocks of most nodes have leapt: snapshots do not end by their dates'
          when: 'The clocks of the nodes agree with each other, but they have jumped away from the last time that the cluster recorded.'
          fix: 'sp-status'
          see: 'CLOCK-WRONG'
      - alert: PortalDown
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="PORTAL-DOWN", severity="warning"}[30s])) > 0
        for: 2m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'nobody answers at the address of a portal'
          when: 'No NVMe/TCP or iSCSI service listens at one of the addresses (portals) where hosts connect to a target group that is in use.'
          fix: 'sp-target portals'
          see: 'PORTAL-DOWN'
      - alert: TargetAlone
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="TARGET-ALONE", severity="warning"}[30s])) > 0
        for: 5m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'one service is left for a target group, or for the shares'
          when: 'Only one gateway (target service) is up for an NVMe/TCP or iSCSI target group, or for the NFS shares, so no other can take over if it fails. The other services are down, and their nodes are not in maintenance.'
          fix: 'sp-status'
          see: 'TARGET-ALONE'
      - alert: TargetTrouble
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="TARGET-TROUBLE", severity="warning"}[30s])) > 0
        for: 2m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'a target service cannot do a part of its work'
          when: 'An NVMe/TCP, iSCSI or NFS gateway cannot configure an IP address, listen at an address for hosts, or mount the file system of an NFS share.'
          fix: 'sp-status'
          see: 'TARGET-TROUBLE'
      - alert: SecretLocked
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="SECRET-LOCKED", severity="warning"}[30s])) > 0
        for: 2m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'a node cannot open the sealed secrets of hosts'
          when: 'The secret of an NVMe/TCP or iSCSI host is not sealed to the key of a node that needs it. That node refuses the logins of the host.'
          fix: 'sp-target secrets'
          see: 'SECRET-LOCKED'
      - alert: MemberUnreachable
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="MEMBER-UNREACHABLE", severity="warning"}[30s])) > 0
        for: 2m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'another cluster of the system does not answer'
          when: 'The management service cannot reach another member of its system, or a cluster was added and has not joined. The volumes of this cluster are not affected.'
          fix: 'sp-system list'
          see: 'MEMBER-UNREACHABLE'
      - alert: MoveStalled
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="MOVE-STALLED", severity="warning"}[30s])) > 0
        for: 2m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'the move of a volume makes no progress'
          when: 'A move to another template or member waits for free space, or has waited or failed for five minutes. Its volumes stay where they are, and in use.'
          fix: 'sp-volume moving'
          see: 'MOVE-STALLED'
      - alert: SafeguardWarned
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="SAFEGUARD", severity="note"}[30s])) > 0
        for: 5m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'a risky change was allowed, or a volume cannot follow its host'
          when: 'In the last 24 hours, a safeguard has warned of less protection, of merged virtual machines or of the access of a former tenant, or has kept a volume in this cluster.'
          fix: 'sp-kv list sp-safeguards'
          see: 'SAFEGUARD'
      - alert: AuditLost
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="AUDIT-LOST", severity="warning"}[30s])) > 0
        for: 2m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'a service cannot write its audit log, or has lost records'
          when: 'A beacon or a management service cannot write its audit log, or has lost records during the last hour. Usually the file system of the state directory is full.'
          fix: 'sp-status'
          see: 'AUDIT-LOST'

  - name: silence
    interval: 10s
    rules:
      - alert: Silent
        expr: |
          (
            max by (cluster, node) (last_over_time(up{job="sp"}[30s]))
            or max by (cluster, node) (last_over_time(sp_cluster_node_up[30s]))
          )
          unless on (cluster, node) max_over_time(up{job="sp"}[30s]) == 1
          unless on (cluster, node) max by (cluster, node) (last_over_time(sp_cluster_node_up[30s])) == 0
          unless on (cluster, node) last_over_time(sp_cluster_node_maintenance[30s]) == 1
        for: 2m
        labels: {severity: unknown}
        annotations:
          summary: 'nothing is heard of sp-stat on node {{ $labels.node }}'
          when: 'The service sp-stat, which delivers the metrics of a node, does not answer, or the monitoring database does not query it. The node is not known to be down or in maintenance.'
          fix: 'systemctl status sp-stat'
      - alert: HostSilent
        expr: |
          max by (cluster, node, name) (last_over_time(sp_cluster_host_up[30s])) == 1
          and on (cluster, node) max by (cluster, node) (max_over_time(up{job="sp-host"}[30s])) == 0
        for: 2m
        labels: {severity: unknown}
        annotations:
          summary: 'sp-stat on host {{ $labels.name }} does not answer'
          when: 'A host that is no node is up, but its service sp-stat has stopped answering. Graphs, alarms and usage reports lack the I/O of that host.'
          fix: 'systemctl status sp-stat'
      # These two fire before any other window is over, so that Alertmanager holds back what only
      # seems to be resolved. It waits for two minutes before it tells of them.
      - alert: ClusterUnseen
        expr: |
          count by (cluster) (last_over_time(up{job="sp"}[1m]))
          unless on (cluster) max_over_time(sp_quorum[15s]) == 1
        labels: {severity: unknown}
        annotations:
          summary: 'no node tells how the cluster is'
          when: 'No node delivers the cluster-wide metrics. Alertmanager waits 2 minutes before it sends this alarm.'
          fix: 'sp-status'
      - alert: NoSeries
        expr: |
          sum(absent_over_time(up{job="sp"}[15s]))
        labels: {severity: unknown}
        annotations:
          summary: 'the series ask no node: no alarm can be raised'
          when: 'The monitoring database collects metrics from no node at all. Alertmanager waits 2 minutes before it sends this alarm.'
          fix: 'sp-stat targets'
      - alert: Watchdog
        expr: |
          count(max_over_time(up{job="sp"}[2m]) == 1)
        labels: {severity: none}
        annotations:
          summary: 'alarms work'
          when: 'This alarm fires all the time, as long as at least one node answers. It goes only to the watchdog URL, an external service that notifies you when the alarm stops.'
          fix: 'sp-check monitor'

  - name: disks
    interval: 1m
    rules:
      - alert: DiskFull
        expr: |
          max by (cluster, node, disk) (
            100 * last_over_time(sp_disk_used_bytes[10m]) / last_over_time(sp_disk_capacity_bytes[10m])
          ) >= 95
        labels: {severity: critical, source: node}
        annotations:
          summary: 'disk {{ $labels.disk }} on node {{ $labels.node }} is {{ $value | printf "%.0f" }} % full, and takes no writes that need more space'
          when: 'At least 95 % of the space of a disk is used.'
          fix: 'sp-snap space'
          see: 'DISK-FULL'
      - alert: ObjectsFull
        expr: |
          max by (cluster, node, disk) (
            100 * last_over_time(sp_disk_objects[10m]) / last_over_time(sp_disk_objects_limit[10m])
          ) >= 95
        labels: {severity: critical, source: node}
        annotations:
          summary: 'disk {{ $labels.disk }} on node {{ $labels.node }} is {{ $value | printf "%.0f" }} % full of objects, and takes no writes that need more space'
          when: 'A disk holds at least 95 % of the maximum number of objects (4 MiB pieces of volumes).'
          fix: 'sp-snap space'
          see: 'DISK-FULL'
      - alert: DiskNearlyFull
        expr: |
          max by (cluster, node, disk) (
            100 * last_over_time(sp_disk_used_bytes[10m]) / last_over_time(sp_disk_capacity_bytes[10m])
          ) >= 85
        for: 2m
        labels: {severity: warning, source: node}
        annotations:
          summary: 'disk {{ $labels.disk }} on node {{ $labels.node }} is {{ $value | printf "%.0f" }} % full'
          when: 'At least 85 % of the space of a disk is used.'
          fix: 'sp-volume space'
          see: 'DISK-FULL'
      - alert: ObjectsNearlyFull
        expr: |
          max by (cluster, node, disk) (
            100 * last_over_time(sp_disk_objects[10m]) / last_over_time(sp_disk_objects_limit[10m])
          ) >= 85
        for: 2m
        labels: {severity: warning, source: node}
        annotations:
          summary: 'disk {{ $labels.disk }} on node {{ $labels.node }} is {{ $value | printf "%.0f" }} % full of objects'
          when: 'A disk holds at least 85 % of the maximum number of objects (4 MiB pieces of volumes).'
          fix: 'sp-volume space'
          see: 'DISK-FULL'
      # Today and three times the growth of a day. Two samples, where a regression would read 86400.
      - alert: DiskFilling
        expr: |
          max by (cluster, node, disk) (
            100 * (4 * last_over_time(sp_disk_used_bytes[10m]) - 3 * last_over_time(sp_disk_used_bytes[10m] offset 1d))
              / last_over_time(sp_disk_capacity_bytes[10m])
          ) >= 95
          or max by (cluster, node, disk) (
            100 * (4 * last_over_time(sp_disk_objects[10m]) - 3 * last_over_time(sp_disk_objects[10m] offset 1d))
              / last_over_time(sp_disk_objects_limit[10m])
          ) >= 95
        for: 1h
        labels: {severity: warning, source: node}
        annotations:
          summary: 'disk {{ $labels.disk }} on node {{ $labels.node }} is full within 3 days, if it fills as in the last one'
          when: 'At the growth rate of the last day, the used space or the object count of a disk will reach 95 % within 3 days.'
          fix: 'sp-volume space'
          see: 'DISK-FULL'
      - alert: DiskSlow
        expr: |
          max by (cluster, disk) (
            max by (cluster, disk, group) (last_over_time(sp_cluster_disk_group[30s]))
            * on (cluster, disk) group_left () (
              1000 * sum by (cluster, disk) (rate(sp_disk_latency_seconds_sum[5m]))
                / sum by (cluster, disk) (rate(sp_disk_latency_seconds_count[5m])) > 2
            )
            > on (cluster, group) group_left () 5 * quantile by (cluster, group) (0.5,
              max by (cluster, disk, group) (last_over_time(sp_cluster_disk_group[30s]))
              * on (cluster, disk) group_left () (
                1000 * sum by (cluster, disk) (rate(sp_disk_latency_seconds_sum[5m]))
                  / sum by (cluster, disk) (rate(sp_disk_latency_seconds_count[5m])) > 0
              )
            )
          )
        for: 10m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'disk {{ $labels.disk }} takes {{ $value | printf "%.0f" }} ms, far longer than the others of its group'
          when: 'The latency of a disk is above 2 ms. It is also more than 5 times the median latency of a placement group that contains the disk.'
          fix: 'sp-top disks'
          see: 'DISK-ERRORS'
      - alert: BlocksRepaired
        expr: |
          max by (cluster, node, disk) (
            last_over_time(sp_disk_blocks_repaired_total[10m]) - min_over_time(sp_disk_blocks_repaired_total[1h])
          ) > 10
        labels: {severity: warning, source: node}
        annotations:
          summary: 'disk {{ $labels.disk }} on node {{ $labels.node }} had {{ $value | printf "%.0f" }} damaged blocks within an hour; they are repaired'
          when: 'More than 10 damaged blocks of one disk were repaired within an hour.'
          fix: 'sp-check disk {{ $labels.disk }}'
          see: 'DISK-ERRORS'
      - alert: DiskAiling
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="DISK-ERRORS", severity="warning"}[30s])) > 0
        for: 10m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'a disk serves, and is slow or has needed many repairs: replace it before it fails'
          when: 'A server reports that one of its disks is slow or has needed many repairs.'
          fix: 'sp-status'
          see: 'DISK-ERRORS'
      - alert: TrashEmptied
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="TRASH-EMPTIED", severity="note"}[30s])) > 0
        for: 5m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'entries have left the trash early'
          when: 'In the last 24 hours, the cluster has deleted entries of the trash before their time, because disks were nearly full.'
          fix: 'sp-kv list sp-trash-emptied'
          see: 'TRASH-EMPTIED'
      - alert: DrainStuck
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="DISK-DRAINED", severity="warning"}[30s])) > 0
        for: 10m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'a disk is being drained, and its copies have nowhere to go'
          when: 'A disk is being drained, but no other disk is allowed to take its copies.'
          fix: 'sp-status'
          see: 'DISK-DRAINED'
      - alert: HealingWaits
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="HEALING", severity="warning"}[30s])) > 0
        for: 10m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'the cluster cannot heal itself: copies of disks that stay down are not rebuilt'
          when: 'Disks have been down for the delay of healing and their data cannot be rebuilt on other disks, or a healed disk is back and its share does not fit.'
          fix: 'sp-disk healing'
          see: 'HEALING'
      - alert: TokenEnds
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="TOKEN-ENDS", severity="warning"}[30s])) > 0
        for: 30m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'an API token expires soon, or is suspended'
          when: 'A token that is in use expires within 7 days, or a rebuild of the state has suspended tokens.'
          fix: 'sp-token list'
          see: 'TOKEN-ENDS'
      - alert: TokenDestroys
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="TOKEN-DESTROYS", severity="warning"}[30s])) > 0
        labels: {severity: warning, source: management}
        annotations:
          summary: 'an API token has ended policies, or has deleted many volumes'
          when: 'In the last 7 days, a token has ended the recovery points of a volume, shortened their locks, or deleted many volumes within an hour.'
          fix: 'sp-status'
          see: 'TOKEN-DESTROYS'
      - alert: ScrubLate
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="SCRUB-LATE", severity="warning"}[30s])) > 0
        for: 30m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'disks have not been verified in full for too long'
          when: 'The scrub of a disk is paused, or it does not finish.'
          fix: 'sp-scrub status'
          see: 'SCRUB-LATE'
      - alert: JournalUnused
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="JOURNAL", severity="warning"}[30s])) > 0
        for: 5m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'a hard disk works without its journal'
          when: 'The journal of a hard disk has failed or is missing, so the writes of that disk are slow.'
          fix: 'sp-disk list'
          see: 'JOURNAL'
      - alert: StateCopyMissing
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="STATE-COPY", severity="warning"}[30s])) > 0
        for: 30m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'too few disks keep a copy of the agreed state'
          when: 'At least half of the disks have no backup copy of the cluster configuration (the agreed state), or only an old copy.'
          fix: 'sp-status'
          see: 'STATE-COPY'

  - name: copies
    interval: 1m
    rules:
      - alert: Degraded
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="COPIES-MISSING", severity="warning"}[30s])) > 0
        for: 30m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'disk sets have had fewer copies than they should for half an hour'
          when: 'Some data has fewer copies than its template asks for. Copies on nodes in maintenance are not counted.'
          fix: 'sp-status'
          see: 'COPIES-MISSING'
      - alert: RecoveryStalled
        expr: |
          (
            max by (cluster) (last_over_time(sp_recovery_objects_left[30s])) > 0
            and on (cluster) max by (cluster) (
              max_over_time(sp_recovery_objects_left[2m]) - min_over_time(sp_recovery_objects_left[2m])
            ) == 0
          )
          unless on (cluster) max_over_time(sp_recovery_moved_bytes[2m]) > min_over_time(sp_recovery_moved_bytes[2m])
        for: 10m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'recovery hangs with {{ $value | printf "%.0f" }} objects left'
          when: 'Recovery still has objects to copy, but it makes no progress.'
          fix: 'sp-status'
          see: 'COPIES-MISSING'
      - alert: CopiesCrowded
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="COPIES-CROWDED", severity="warning"}[30s])) > 0
        for: 30m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'disk sets have two copies in one node or fault set'
          when: 'A drive was moved to another node, so two copies of some data are in one node or fault set. The cluster has not moved the copies apart yet.'
          fix: 'sp-status'
          see: 'COPIES-CROWDED'
      - alert: ColumnsMissing
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="COLUMNS-MISSING", severity="warning"}[30s])) > 0
        for: 30m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'bands have lacked columns for half an hour'
          when: 'Some erasure-coded data (bands) lacks shards (columns). Columns on nodes in maintenance are not counted.'
          fix: 'sp-status'
          see: 'COLUMNS-MISSING'
      - alert: ColumnsCrowded
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="COLUMNS-CROWDED", severity="warning"}[30s])) > 0
        for: 30m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'bands have two columns in one node or fault set'
          when: 'Two shards (columns) of the same erasure-coded data are in one node or fault set (failure domain). Either there are too few fault sets for the scheme, or the cluster has not moved the columns apart yet.'
          fix: 'sp-template status'
          see: 'COLUMNS-CROWDED'
      - alert: StripesWrong
        expr: |
          max by (cluster) (last_over_time(sp_stripes{state="wrong"}[30s])) > 0
        labels: {severity: warning, source: management}
        annotations:
          summary: 'the parity of {{ $value | printf "%.0f" }} stripes is not that of their data'
          when: 'A scrub computed the parity of an erasure-coded stripe again, and the result differs from the stored parity.'
          fix: 'sp-compare'
          see: 'STRIPES-WRONG'
      - alert: OneCopyAllowed
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="MIN-COPIES", severity="warning"}[30s])) > 0
        for: 30m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'a template takes writes with one copy'
          when: 'A template keeps only one copy, or its setting min_copies was lowered to 1 and has not been raised again.'
          fix: 'sp-template list'
          see: 'MIN-COPIES'
      - alert: SplitUnfinished
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="SETS-FEW", severity="warning"}[30s])) > 0
        for: 1h
        labels: {severity: warning, source: management}
        annotations:
          summary: 'a template has too few disk sets for its disks'
          when: 'The disk sets of a template are to be split, and that has not ended.'
          fix: 'sp-template sets'
          see: 'SETS-FEW'
      - alert: PlacementPoor
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="PLACEMENT", severity="warning"}[30s])) > 0
        for: 30m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'a template cannot place its copies as it should'
          when: 'The set of disks that a template uses (its placement group) has too few disks or fault sets (failure domains).'
          fix: 'sp-placement list'
          see: 'PLACEMENT'
      - alert: CertificateTrouble
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="CERTIFICATE", severity="warning"}[30s])) > 0
        for: 10m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'a certificate of the API expires soon, or cannot be loaded'
          when: 'The certificate of cert_file expires within 30 days, or a management service cannot use its files.'
          fix: 'sp-cert list'
          see: 'CERTIFICATE'
      - alert: SnapshotsNearLimit
        expr: |
          max by (cluster) (100 * last_over_time(sp_layers[30s]) / last_over_time(sp_layers_limit[30s])) >= 80
        for: 5m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'the cluster has {{ $value | printf "%.0f" }} % of the volumes and snapshots that it can have'
          when: 'The cluster uses at least 80 % of the maximum number of layers. A layer holds the blocks that were written to a volume between two snapshots, or since the last one.'
          fix: 'sp-vcctl plan'
      # Idle minutes have no mean, and are left out.
      - record: sp:write_seconds:mean5m
        expr: |
          sum by (cluster) (rate(sp_client_latency_seconds_sum{op="write"}[5m]))
            / sum by (cluster) (rate(sp_client_latency_seconds_count{op="write"}[5m])) > 0
      - alert: WritesSlower
        expr: |
          (
            1000 * sum by (cluster) (rate(sp_client_latency_seconds_sum{op="write"}[5m]))
              / sum by (cluster) (rate(sp_client_latency_seconds_count{op="write"}[5m]))
            > 10000 * max by (cluster) (quantile_over_time(0.5, sp:write_seconds:mean5m[7d]))
          )
          and on (cluster) count_over_time(sp:write_seconds:mean5m[7d]) >= 45
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'writes take {{ $value | printf "%.1f" }} ms, over ten times as long as usual'
          when: 'The mean latency of all writes is more than 10 times its median over the last week. The alarm can fire only if that week had at least 45 minutes with writes.'
          fix: 'sp-top disks'

  # Of sp-drive. A serial number is text from outside: it stands in no command.
  - name: drives
    interval: 1m
    rules:
      - alert: DriveFailing
        expr: |
          max by (cluster, node, serial) (last_over_time(sp_drive_finding{code="DRIVE-FAILING"}[3m])) == 1
        labels: {severity: warning, source: node}
        annotations:
          summary: 'drive {{ $labels.serial }} of node {{ $labels.node }} is failing: drain its disks'
          when: 'A drive reports a critical warning, fails its own health check, has counted new media errors within the last day, or was reset three times within an hour.'
          fix: 'sp-drive list'
          see: 'DRIVE-FAILING'
      - alert: DriveWornOut
        expr: |
          max by (cluster, node, serial) (last_over_time(sp_drive_finding{code="DRIVE-WORN"}[3m])) == 1
        labels: {severity: warning, source: node}
        annotations:
          summary: 'drive {{ $labels.serial }} of node {{ $labels.node }} is worn: order a new one'
          when: 'A drive has used 90 % of its rated life, or its spare blocks are below its own threshold.'
          fix: 'sp-drive list'
          see: 'DRIVE-WORN'
      - alert: DriveHot
        expr: |
          max by (cluster, node, serial) (last_over_time(sp_drive_finding{code="DRIVE-HOT"}[3m])) == 1
        for: 5m
        labels: {severity: warning, source: node}
        annotations:
          summary: 'drive {{ $labels.serial }} of node {{ $labels.node }} is too hot'
          when: 'A drive has reached its rated maximum temperature.'
          fix: 'sp-drive list'
          see: 'DRIVE-HOT'
      - alert: DriveUnseen
        expr: |
          max by (cluster, node, serial) (last_over_time(sp_drive_known[3m])) == 0
          and on (cluster, node, serial) last_over_time(sp_drive_reading_age_seconds[3m])
          and on (cluster, node, serial) last_over_time(sp_drive_disks[3m]) > 0
        for: 15m
        labels: {severity: unknown, source: node}
        annotations:
          summary: 'the health of drive {{ $labels.serial }} of node {{ $labels.node }} is not known'
          when: 'A drive that holds disks reported its health earlier, but its current health is unknown. Either the drive does not answer, or sp-drive is not running.'
          fix: 'journalctl -u sp-drive'
      - alert: DriveByKernel
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="DRIVE-BY-KERNEL"}[30s])) > 0
        for: 1h
        labels: {severity: warning, source: management}
        annotations:
          summary: 'the kernel drives a drive for which sp.toml asks for the direct way'
          when: 'sp.toml names a disk by its serial number, which selects the direct driver. That user-space NVMe driver needs vfio, which is not available for the drive. So the server accesses the drive through the kernel.'
          fix: 'sp-status'
          see: 'DRIVE-BY-KERNEL'
      - alert: ClusterNotHardened
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="NOT-HARDENED"}[30s])) > 0
          unless max by (cluster) (max_over_time(sp_findings{code="NOT-HARDENED"}[1d] offset 6h)) > 0
        for: 1h
        labels: {severity: warning, source: management}
        annotations:
          summary: 'the cluster is not hardened'
          when: 'The cluster has an open point other than the encryption of disks, and reported none the day before. The alarm ends by itself after five hours, because an open point may be your choice.'
          fix: 'sp-security check'
          see: 'NOT-HARDENED'
      - alert: ServerWithoutIoUring
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="NO-IO-URING"}[30s])) > 0
          unless max by (cluster) (max_over_time(sp_findings{code="NO-IO-URING"}[1d] offset 6h)) > 0
        for: 1h
        labels: {severity: warning, source: management}
        annotations:
          summary: 'a server has begun to use epoll, which is slower than io_uring'
          when: 'A server works without io_uring, and no server did so the day before. The alarm ends by itself after five hours, because some sites forbid io_uring on purpose.'
          fix: 'sp-status'
          see: 'NO-IO-URING'

      - alert: JobFailing
        expr: |
          max by (cluster) (last_over_time(sp_findings{code="JOB-FAILING"}[30s])) > 0
        for: 1h
        labels: {severity: warning, source: management}
        annotations:
          summary: 'a background job of the management service keeps failing'
          when: 'Each attempt of a job, such as healing or the expiry of snapshots, has failed for an hour.'
          fix: 'sp-node jobs'
          see: 'JOB-FAILING'

  # Of prometheus-node-exporter; drives also need prometheus-node-exporter-collectors. The alarms of
  # drives leave out those for which an alarm of the group above fires.
  - name: hosts
    interval: 1m
    rules:
      - alert: MemoryLow
        expr: |
          min by (cluster, node) (
            100 * last_over_time(node_memory_MemAvailable_bytes[3m]) / last_over_time(node_memory_MemTotal_bytes[3m])
          ) < 5
        for: 5m
        labels: {severity: warning, source: node}
        annotations:
          summary: 'node {{ $labels.node }} has {{ $value | printf "%.1f" }} % of its memory left'
          when: 'Less than 5 % of the memory of a node is available.'
          fix: 'ps -eo rss,comm --sort=-rss'
      - alert: DriveWorn
        expr: |
          (
            max by (cluster, node, device) (100 * last_over_time(nvme_percentage_used_ratio[10m])) >= 90
            or max by (cluster, node, device) (label_replace(
              100 - last_over_time(smartmon_media_wearout_indicator_value[10m])
              or 100 - last_over_time(smartmon_wear_leveling_count_value[10m]),
              "device", "$1", "disk", "(?:/dev/)?(.*)"
            )) >= 90
          )
          unless on (cluster, node, device) (
            last_over_time(sp_drive_device[10m])
            and on (cluster, node, serial) last_over_time(sp_drive_finding{code="DRIVE-WORN"}[3m])
          )
        labels: {severity: warning, source: node}
        annotations:
          summary: 'drive {{ $labels.device }} of node {{ $labels.node }} has used {{ $value | printf "%.0f" }} % of its life'
          when: 'The node exporter reports that a solid-state drive has used 90 % of its rated life. This alarm does not fire if DriveWornOut fires for the same drive.'
          fix: 'smartctl -a /dev/{{ $labels.device }}'
      - alert: DriveErrors
        expr: |
          max by (cluster, node, device) (
            last_over_time(nvme_media_errors_total[10m]) > min_over_time(nvme_media_errors_total[1d])
            or (
              last_over_time(nvme_critical_warning_total[10m]) > 0
              unless on (cluster, node, device) (
                last_over_time(sp_drive_device[10m]) and on (cluster, node, serial) last_over_time(sp_drive_finding[10m])
              )
            )
            or label_replace(last_over_time(smartmon_device_smart_healthy[10m]) == 0, "device", "$1", "disk", "(?:/dev/)?(.*)")
          )
          unless on (cluster, node, device) (
            last_over_time(sp_drive_device[10m])
            and on (cluster, node, serial) last_over_time(sp_drive_finding{code="DRIVE-FAILING"}[3m])
          )
        labels: {severity: warning, source: node}
        annotations:
          summary: 'drive {{ $labels.device }} of node {{ $labels.node }} reports errors'
          when: 'The node exporter reports that a drive has counted new media errors within the last day, has a critical warning, or fails its own health check. This alarm does not fire if an alarm based on sp-drive reports the same problem.'
          fix: 'smartctl -a /dev/{{ $labels.device }}'

  # Entities are counted, not named: one cause makes thousands of them late.
  - name: care
    interval: 1m
    rules:
      - alert: TwoOwners
        expr: |
          max by (cluster, plan) (last_over_time(sp_dr_two_owners[3m])) == 1
        labels: {severity: critical, sc: "yes", source: management}
        annotations:
          summary: 'the other site has taken plan {{ $labels.plan }} over, and its volumes are attached here'
          when: 'The virtual machines of a disaster recovery plan may be running at two sites. The other site has taken over the plan more recently than this site, but volumes of the plan are still attached here.'
          fix: 'sp-dr rejoin {{ $labels.plan }} --dry-run'
      - alert: CareBrake
        expr: |
          max by (cluster) (last_over_time(sp_care_brake[3m])) == 1
        labels: {severity: critical, source: management}
        annotations:
          summary: 'far more recovery points would be deleted than usual, so none is'
          when: 'The brake of sp-vcctl is active. This safety stop blocks the deletion of recovery points (scheduled snapshots) when a run would delete far more than usual.'
          fix: 'sp-vcctl plan'
      - alert: SiteCopyBad
        expr: |
          max by (cluster, site) (last_over_time(sp_site_bad_copies[3m])) > 0
        labels: {severity: critical, source: management}
        annotations:
          summary: 'copies at site {{ $labels.site }} are not what was sent'
          when: 'The copy of a virtual machine or backup at another site or in a store differs from the original or is damaged. The command "sp-replicate verify", "sp-backup verify" or "sp-backup prune" found this.'
          fix: 'sp-check sites'
      - alert: SiteFarBehind
        expr: |
          count by (cluster, site) (
            min by (cluster, site, entity) (last_over_time(sp_site_lag_seconds[3m]) / last_over_time(sp_site_objective_seconds[3m])) > 4
          )
        for: 5m
        labels: {severity: critical, source: management}
        annotations:
          summary: 'site {{ $labels.site }} is over four times the objective behind, for {{ $value | printf "%.0f" }} machines or volumes'
          when: 'The newest recovery point at another site or in a store is older than 4 times the objective, which is the lag that the policy allows. The alarm also fires if a backup has waited one day to be sent.'
          fix: 'sp-replicate status {{ $labels.site }}'
      - alert: SiteLate
        expr: |
          count by (cluster, site) (
            min by (cluster, site, entity) (last_over_time(sp_site_lag_seconds[3m]) / last_over_time(sp_site_objective_seconds[3m])) > 1
          )
        for: 5m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'site {{ $labels.site }} misses the objective for {{ $value | printf "%.0f" }} machines or volumes'
          when: 'The newest recovery point at another site or in a store is older than the objective, which is the lag that the policy allows. The alarm also fires if a backup has waited 6 hours to be sent.'
          fix: 'sp-replicate status {{ $labels.site }}'
      - alert: SiteUnreachable
        expr: |
          max by (cluster, site) (last_over_time(sp_site_reachable[3m])) == 0
        for: 10m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'site {{ $labels.site }} does not answer'
          when: 'The runs of sp-replicate cannot reach another site, or the runs of sp-backup fail. For a store, see "sp-backup store list".'
          fix: 'sp-replicate site list'
      - alert: SiteUnknown
        expr: |
          max by (cluster, site) (last_over_time(sp_site_unknown[3m])) == 1
        for: 15m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'nothing can go to site {{ $labels.site }}, which is not set'
          when: 'A policy, a waiting backup or a fail-over plan names a site that is not configured in this cluster.'
          fix: 'sp-replicate site list'
      - alert: PlanAtRisk
        expr: |
          max by (cluster, plan) (last_over_time(sp_dr_risks[3m])) > 0
        for: 15m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'a fail-over of plan {{ $labels.plan }} would be refused, or lose too much'
          when: 'For a virtual machine of a fail-over plan, the standby site has no recovery point (replicated snapshots) that is recent enough for the lag that is allowed (the objective). The alarm also fires if the names of its volumes are already in use at the standby site.'
          fix: 'sp-dr check {{ $labels.plan }}'
      - alert: PlanUntested
        expr: |
          time() - max by (cluster, plan) (last_over_time(sp_dr_tested_timestamp_seconds[3m]))
            > max by (cluster, plan) (last_over_time(sp_dr_test_every_seconds[3m]))
        for: 5m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'plan {{ $labels.plan }} has passed no test within its test-every'
          when: 'At the standby site, the last test of a fail-over plan is too old or has failed, or the plan was never tested.'
          fix: 'sp-dr test {{ $labels.plan }}'
      - alert: CareLate
        expr: |
          count by (cluster) (max by (cluster, entity) (last_over_time(sp_care_late[3m])) == 1)
        for: 5m
        labels: {severity: warning, source: management}
        annotations:
          summary: '{{ $value | printf "%.0f" }} machines or volumes get no recovery points'
          when: 'The newest recovery point (scheduled snapshot) of a virtual machine or volume is older than 3 times the interval of its policy.'
          fix: 'sp-check care'
      - alert: CareMisconfigured
        expr: |
          count by (cluster) (last_over_time(sp_care_misconfigured[3m]) == 1)
          or max by (cluster) (last_over_time(sp_care_config_valid[3m])) == 0
        for: 15m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'machines or volumes get no recovery points by mistake'
          when: 'The volumes of one virtual machine have different policies or tenants, a volume names an unknown policy, or the stored policies contain errors.'
          fix: 'sp-check care'
      - alert: CareEnded
        expr: |
          count by (cluster) (max by (cluster, entity) (last_over_time(sp_care_ended[3m])) == 1)
        for: 15m
        labels: {severity: warning, source: management}
        annotations:
          summary: '{{ $value | printf "%.0f" }} machines or volumes have lost their policy'
          when: 'A volume had recovery points (scheduled snapshots), but no retention policy applies to it any more, so it gets no new ones. This can happen after a template was renamed or the volume was moved. The alarm also fires if the policy no longer names a site or a store that has copies, or if a fail-over plan has moved a virtual machine to a site that uploads no backups of it.'
          fix: 'sp-check care'
      - alert: CareStopped
        expr: |
          max by (cluster) (last_over_time(sp_care_last_run_failed[3m])) == 1
          or (
            time() - max by (cluster) (last_over_time(sp_care_last_run_timestamp_seconds[3m])) > 300
            and on (cluster) last_over_time(sp_care_entities{state=~"ok|late"}[3m]) > 0
          )
        for: 10m
        labels: {severity: warning, source: management}
        annotations:
          summary: 'the runs of sp-vcctl fail, or there are none'
          when: 'The last run of sp-vcctl failed. The alarm also fires if the last run is more than 5 minutes old while a volume has a policy.'
          fix: 'journalctl -u sp-vcctl'
      - alert: CareUnseen
        expr: |
          max by (cluster) (last_over_time(sp_quorum[30s])) == 1
          unless on (cluster) last_over_time(sp_care_config_valid[3m])
        for: 10m
        labels: {severity: unknown, source: management}
        annotations:
          summary: 'nothing is heard of recovery points and sites'
          when: 'The cluster-wide metrics arrive, but the metrics about recovery points and sites do not.'
          fix: 'sp-check care'
