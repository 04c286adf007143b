# shellcheck shell=bash disable=SC2154
# Another install with the same name continues with the volumes.
helm install barnabas "$chart" -f values.yaml --wait
await_health
