version: 1
healthy: true
status: healthy
controller: 1
brokers_registered:
  - 1
brokers_answering:
  - 1
brokers_down: []
zookeeper:
  state: available
  servers:
    - address: HOST:PORT
      state: serving
      detail: standalone
counts:
  topics: 2
  partitions: 4
  offline_partitions: 0
  under_replicated_partitions: 0
  under_min_isr_partitions: 0
  leaders_not_preferred: 0
  reassigning_partitions: 0
  failed_log_dirs: 0
  brokers_not_answering: 0
last_scrubs:
  - broker: 1
    state: NO-SCRUB
    time: null
findings:
  - rule: group_without_members
    severity: note
    summary: groups with lag and no members
    subjects:
      - billing (lag 5)
    advice: start the consumers, or delete the group if it is no longer used
    inspect:
      - barnabas group list --bootstrap-server HOST:PORT --state empty
    about:
      - kind: group
        group: billing
    id: group_without_members-1
  - rule: retention_below_segment
    severity: note
    summary: 'topics whose retention.bytes is below segment.bytes: only whole segments are deleted, so a partition keeps up to segment.bytes more'
    subjects:
      - orders
    advice: 'raise retention.bytes: a segment this small would reject batches that max.message.bytes allows'
    about:
      - kind: topic
        topic: orders
    id: retention_below_segment-1
not_judged: []
