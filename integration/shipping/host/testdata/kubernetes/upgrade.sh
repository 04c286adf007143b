# shellcheck shell=bash disable=SC2154
# Upgrades the brokers, ZooKeeper and the console to this tree.
barnabas health
write_values current 3
helm upgrade barnabas "$chart" -f values.yaml
for name in barnabas barnabas-zookeeper barnabas-console; do kubectl rollout status --timeout 15m "statefulset/$name"; done
barnabas elect --all
expect "the images" localhost/barnabas:current \
	"$(kubectl get pods --field-selector status.phase=Running -o json | jq -r '[.items[].status.containerStatuses[].image] | unique[]')"
expect "the brokers' restarts" "0 0 0" "$(broker_pods .status.containerStatuses[0].restartCount)"
await_health

# An upgrade must not change the ZooKeeper.
refused helm upgrade barnabas "$chart" -f values.yaml --set zookeeper.embedded.replicas=5
grep 'zookeeper.embedded.replicas: an upgrade cannot change this' refusal
