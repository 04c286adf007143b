version: 1
dry_run: true
changes:
  - kind: acl
    name: topic:orders
    action: add
    what: allow describe to User:billing from *
    from: null
    to: null
    done: false
    error: null
  - kind: acl
    name: topic:orders
    action: add
    what: allow read to User:billing from *
    from: null
    to: null
    done: false
    error: null
  - kind: acl
    name: group:billing
    action: add
    what: allow read to User:billing from *
    from: null
    to: null
    done: false
    error: null
