# shellcheck shell=bash disable=SC2154
# Broker 3 returns with its mark, and gets replicas only after the mark is removed. Then it is
# removed again.
uses_broker_3() {
	barnabas topic create "$1" --partitions 4 >&2
	barnabas topic describe "$1" --no-findings -o json | jq 'any(.topics[0].partitions[].replicas[]; . == 3)'
}
write_values current 4
helm upgrade barnabas "$chart" -f values.yaml --wait
expect "a new topic uses the drained broker" false "$(uses_broker_3 before)"
barnabas broker undrain 3
expect "a new topic uses the undrained broker" true "$(uses_broker_3 after)"

barnabas broker drain 3 --throttle 50MB/s --yes
write_values current 3
helm upgrade barnabas "$chart" -f values.yaml --wait
kubectl wait --timeout 5m --for delete pod/barnabas-3
await_health
