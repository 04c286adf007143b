# shellcheck shell=bash disable=SC2154
# A pod without credentials reaches ZooKeeper, since the guest enforces no NetworkPolicy. It cannot
# change a znode, although the same command can with the brokers' account.
zookeeper=barnabas-zookeeper.secured.svc.cluster.local:2181
znode=/config/topics/orders
change=(zookeeper-shell "$zookeeper" set "$znode" '{"version":1,"config":{"retention.ms":"86400000"}}')
stored() { barnabas zookeeper-shell "$zookeeper" get "$znode"; }

before=$(stored)
kubectl run anonymous --namespace default --image localhost/barnabas:current --restart Never -- "${change[@]}"
kubectl wait --namespace default --timeout 5m --for 'jsonpath={.status.phase}=Failed' pod/anonymous
kubectl logs --namespace default anonymous | tee refusal
grep -iE 'auth|sasl' refusal
expect "the znode" "$before" "$(stored)"
barnabas zookeeper-shell "$zookeeper" getAcl "$znode" | tee acl
grep "'sasl,'kafka" acl

barnabas "${change[@]}"
stored | grep 86400000
