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
version: 1
warnings:
  - rule: first_acl
    level: note
    text: This is the first ACL of topic orders. If allow.everyone.if.no.acl.found is true, all other principals except super users lose their access to it.
  - rule: first_acl
    level: note
    text: This is the first ACL of group billing. If allow.everyone.if.no.acl.found is true, all other principals except super users lose their access to it.
