# shellcheck shell=bash disable=SC2154
# Drains and removes broker 3. Its volume stays.
barnabas broker drain 3 --throttle 50MB/s --yes
write_values current 3
helm upgrade barnabas "$chart" -f values.yaml --wait
kubectl wait --timeout 5m --for delete pod/barnabas-3
expect "the brokers with replicas" '[0,1,2]' "$(events 'map(.replicas[]) | unique')"
expect "the claim of broker 3" Bound "$(kubectl get pvc data-barnabas-3 -o 'jsonpath={.status.phase}')"
await_health
helm test barnabas --logs
