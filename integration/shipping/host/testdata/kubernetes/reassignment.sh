# shellcheck shell=bash disable=SC2154
# Three brokers allow only another order of the replicas. The plan of scale-up.sh copies replicas.
replicas=$(events '.[0].replicas | reverse')
echo "{\"version\":1,\"partitions\":[{\"topic\":\"events\",\"partition\":0,\"replicas\":$replicas}]}" >plan.json
barnabas reassign run - --yes <plan.json
expect "the replicas" "$replicas" "$(events '.[0].replicas')"
