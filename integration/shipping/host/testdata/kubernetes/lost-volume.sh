# shellcheck shell=bash disable=SC2154
# Replaces the volume of a broker, and then that of a ZooKeeper server.
volume() { kubectl get pvc "data-$1" -o 'jsonpath={.spec.volumeName}'; }

for pod in barnabas-2 barnabas-zookeeper-2; do
	barnabas health
	former=$(volume $pod)
	kubectl delete pvc data-$pod --wait=false
	kubectl delete pod $pod
	barnabas health --wait --timeout 10m
	barnabas elect --all
	await_ready $pod
	[ "$(volume $pod)" != "$former" ]
done
await_health
