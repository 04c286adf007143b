# shellcheck shell=bash disable=SC2154
# All ZooKeeper servers are gone for a minute. The brokers become unready, but keep their names in
# the DNS, keep their processes, and take records.
acknowledged() { grep -c ^acked /share/ledger; }
containers=$(broker_pods .status.containerStatuses[0].containerID)

kubectl scale statefulset/barnabas-zookeeper --replicas 0
kubectl wait --timeout 2m --for delete pod/barnabas-zookeeper-{1,2,3}
sleep 45
before=$(acknowledged)
sleep 15
(($(acknowledged) > before))
expect "the brokers are ready" "false false false" "$(broker_pods .status.containerStatuses[0].ready)"
expect "the bootstrap addresses" 3 "$(busybox nslookup -type=a barnabas.kafka.svc.cluster.local "$node" | grep -c '^Address: 10\.244\.')"

kubectl scale statefulset/barnabas-zookeeper --replicas 3
await_ready barnabas-zookeeper-{1,2,3} barnabas-{0,1,2}
await_health
expect "the brokers' containers" "$containers" "$(broker_pods .status.containerStatuses[0].containerID)"
