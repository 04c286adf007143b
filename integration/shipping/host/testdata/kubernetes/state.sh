# shellcheck shell=bash
# Shows the state after a step has failed.
set +e
kubectl get pods,pvc --all-namespaces -o wide
kubectl get events --all-namespaces --field-selector type=Warning | tail -n 20
tail -n 25 /var/log/pods/*/*/*.log
tail -n 5 /share/logs/*
