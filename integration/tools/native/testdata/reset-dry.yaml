version: 1
group: billing
dry_run: true
offsets:
  - topic: orders
    partition: 0
    old_offset: 2
    new_offset: 4
    difference: 2
    asked_offset: null
  - topic: orders
    partition: 1
    old_offset: null
    new_offset: 4
    difference: null
    asked_offset: null
version: 1
warnings:
  - rule: skipped_records
    level: warning
    text: Group billing skips 2 offsets that it has not consumed, in orders-0.
