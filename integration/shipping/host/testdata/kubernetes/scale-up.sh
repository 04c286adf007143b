# shellcheck shell=bash disable=SC2154
# Adds broker 3, which restarts no other broker.
containers=$(broker_pods .status.containerStatuses[0].containerID)
write_values current 4
helm upgrade barnabas "$chart" -f values.yaml --wait
barnabas plan fill 3 --save /tmp/fill.json
barnabas reassign run /tmp/fill.json --throttle 50MB/s --yes
barnabas elect --all
expect "broker 3 leads a partition" true "$(events 'any(.leader == 3)')"
expect "the other brokers' containers" "$containers" "$(broker_pods .status.containerStatuses[0].containerID | cut -d' ' -f1-3)"
await_health
