version: 1
dry_run: true
changes:
  - kind: topic
    name: orders
    action: set
    what: retention.ms
    from: null
    to: "30000"
    done: false
    error: null
version: 1
warnings:
  - rule: retention_time
    level: warning
    text: 'Records older than 30s are deleted, whether or not they were consumed. That cannot be undone. Offsets that are older now: SOME of 10.'
