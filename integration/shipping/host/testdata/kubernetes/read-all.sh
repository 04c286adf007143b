# shellcheck shell=bash disable=SC2154
# Stops the application, and prints the whole topic in the ledger's form.
kubectl delete pod load --namespace default --ignore-not-found >&2
barnabas kafka-console-consumer --bootstrap-server barnabas:9092 --topic events --from-beginning --timeout-ms 15000 | sed 's/^/read /'
