# shellcheck shell=bash disable=SC2154
# Uninstalling deletes no volume. It leaves the node's CPU to the next case.
claims() { kubectl get pvc -o 'jsonpath={.items[*].metadata.uid} {.items[*].metadata.deletionTimestamp}'; }
before=$(claims)
helm uninstall barnabas --ignore-not-found
kubectl wait --timeout 6m --for delete pods -l 'app.kubernetes.io/component in (broker, zookeeper, console)'
expect "the claims" "$before" "$(claims)"
