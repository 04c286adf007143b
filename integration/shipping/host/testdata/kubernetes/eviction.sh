# shellcheck shell=bash disable=SC2154
# The disruption budget lets "kubectl drain" evict only one broker at a time.
evict() {
	echo "{\"apiVersion\":\"policy/v1\",\"kind\":\"Eviction\",\"metadata\":{\"name\":\"$1\"}}" |
		kubectl create --raw "/api/v1/namespaces/kafka/pods/$1/eviction" -f -
}
kubectl wait --timeout 2m --for 'jsonpath={.status.disruptionsAllowed}=1' pdb/barnabas
former=$(kubectl get pod barnabas-0 -o 'jsonpath={.metadata.uid}')
evict barnabas-0
refused evict barnabas-1
grep 'disruption budget' refusal
await 300 "sleep 3; ! broker_pods .metadata.uid | grep $former"
await_ready barnabas-0
await_health
