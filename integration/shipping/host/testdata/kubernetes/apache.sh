# shellcheck shell=bash disable=SC2154
# Installs this tree on an existing Apache ZooKeeper, under a chroot that does not exist yet.
kubectl config set-context --current --namespace apache
ctr -n k8s.io images import /ext4/zookeeper.tar
kubectl run zookeeper --namespace default --image zookeeper:3.8 --port 2181 --expose --env ZOO_4LW_COMMANDS_WHITELIST=srvr

write_values current 3
echo 'zookeeper: {connect: "zookeeper.default.svc.cluster.local:2181/kafka"}' >>values.yaml
helm install barnabas "$chart" -f values.yaml --wait
helm test barnabas --logs
expect "the StatefulSets" "barnabas barnabas-console" "$(kubectl get statefulsets -o 'jsonpath={.items[*].metadata.name}')"
barnabas topic create orders --partitions 6
echo first order | barnabas produce orders
expect "the record" "first order" \
	"$(barnabas kafka-console-consumer --bootstrap-server barnabas:9092 --topic orders --from-beginning --max-messages 1 --timeout-ms 120000)"
barnabas zookeeper-shell zookeeper.default.svc.cluster.local:2181 ls /kafka/brokers/topics | grep orders

write_values current 3
refused helm upgrade barnabas "$chart" -f values.yaml
grep 'an upgrade cannot change this' refusal
