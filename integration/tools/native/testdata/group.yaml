version: 1
groups:
  - group: billing
    state: Empty
    assignment_strategy: ""
    coordinator:
      id: 1
      host: 127.0.0.1
      port: PORT
    offset_storage: kafka
    type: classic
    group_epoch: null
    target_assignment_epoch: null
    lag: 3
    lag_unknown_partitions: 0
    lag_seconds: SECONDS
    status: no_members
    reason: no members
    needs_attention: BOOL
    catch_up_seconds: null
    members: []
    partitions:
      - topic: orders
        partition: 0
        current_offset: 2
        log_end_offset: 5
        lag: 3
        lag_unknown: null
        member_id: null
        client_id: null
        host: null
    error: null
    findings:
      - rule: group_without_members
        severity: note
        summary: groups with lag and no members
        subjects:
          - billing (lag 3)
        advice: start the consumers, or delete the group if it is no longer used
        inspect:
          - barnabas group list --bootstrap-server HOST:PORT --state empty
        about:
          - kind: group
            group: billing
        id: group_without_members-1
    findings_incomplete: null
