# shellcheck shell=bash disable=SC2154
# Creates the topic, and starts the application in another namespace. It writes /share/ledger.
barnabas topic create events --partitions 6
expect "the replication factor" '[3]' "$(events 'map(.replicas | length) | unique')"
barnabas kafka-configs --bootstrap-server barnabas:9092 --describe --all --topic events | grep -E '^ *min.insync.replicas=2 '

kubectl create --validate=false -f - <<END
apiVersion: v1
kind: Pod
metadata: {name: load, namespace: default}
spec:
  restartPolicy: Never
  containers:
    - name: client
      image: localhost/client:1
      args: ["barnabas.kafka.svc.cluster.local:9092", load, events, readers, /share/ledger]
      volumeMounts: [{name: share, mountPath: /share}]
  volumes: [{name: share, hostPath: {path: /share}}]
END
await 120 'grep -q ^read /share/ledger'
