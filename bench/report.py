#!/usr/bin/env python3
"""report.py FILE...: the tables of BENCHMARKS.md, from the JSON lines of bench.py --compare --out FILE.

Figures are medians; a ratio is the median of the ratios of pairs that ran one right after the other."""
import itertools, json, statistics, sys

PEERS = dict(kafka="Kafka 3.9.1", kafka4="Kafka 4.4.0")
LABELS = dict(stable_s="stable, s", moved="partitions moved", kept_max_ms="longest latency on kept partitions, ms",
              idle_cores="cores without traffic", kb_per_replica="KB per replica",
              records_s="records/s", mb_s="MB/s", cpu_s_per_gb="CPU s/GB", p50="p50 ms", p99="p99 ms", rss_mb="RSS MB", requests_s="requests/s", cpu_us_per_op="CPU µs each",
              connect_s="connecting, s", ready_s="ready, s", restart_clean_s="clean restart, s", restart_kill9_s="restart after kill -9, s", fds="open files", gap_ms="longest gap in acks, ms",
              failover_s="failover, s", seconds="s", broker_cpu_s="CPU s", commits_s="commits/s", transactions_s="transactions/s", join_s="all joined, s",
              leave_s="stable after one left, s", load_s="loading, s", cpu_s_per_gb_without_jit="CPU s/GB without JIT", **{"p99.9": "p99.9 ms"})
# For each workload, or else its family: the figures shown, each with the ratio aimed at, if there is one.
CODEC = "mb_s cpu_s_per_gb≤0.6"
TABLES = {
    "One broker": {
        "produce-100b": "records_s≥1.4 cpu_s_per_gb≤0.5 rss_mb", "produce-1k": "mb_s≥1.2 cpu_s_per_gb≤0.6", "produce-lz4": CODEC, "produce-zstd": CODEC, "produce-gzip": CODEC, "produce-snappy": CODEC,
        "consume": "mb_s≥1.1 cpu_s_per_gb≤0.6", "tls": "mb_s cpu_s_per_gb", "e2e-rf1/1000": "p50≤0.5 p99≤0.4 broker_cpu_s", "e2e-rf1/5000": "p50 p99 broker_cpu_s",
        "many/500": "requests_s cpu_us_per_op connect_s≤0.05", "many/2000": "requests_s≥1.5 cpu_us_per_op≤0.5 p99 rss_mb≤0.15", "coldstart": "ready_s≤0.05 rss_mb≤0.1",
        "partitions-2000": "ready_s≤0.15 restart_clean_s≤0.1 restart_kill9_s≤0.25 rss_mb≤0.15 fds", "partitions-10000": "ready_s restart_clean_s restart_kill9_s≤0.2 rss_mb≤0.2 fds"},
    "The cluster": {
        "produce-rf3": "mb_s≥1.5 cpu_s_per_gb_without_jit≤0.5 rss_mb", "e2e-rf3/1000": "p50≤0.5 p99≤0.4 p99.9 broker_cpu_s", "e2e-rf3/5000": "p50 p99 p99.9 broker_cpu_s",
        "wide": "p50 p99 broker_cpu_s", "failover": "gap_ms≤1", "controller-2000": "failover_s", "controller-10000": "failover_s≤0.3 rss_mb", "reassign": "seconds cpu_s_per_gb_without_jit≤0.4"},
    "Idle partitions and backlogs": {
        **{f"{w}/{row}": figures for w in ("wide-10", "wide-4000", "wide-30000", "idle-consumer-10", "idle-consumer-10000")
           for row, figures in (("create", "ready_s"), ("idle", "idle_cores rss_mb" + ("" if w.endswith("-10") else " kb_per_replica")), ("e2e", "p50 p99 broker_cpu_s"))},
        "backlog/alone": "p50 p99", "backlog/cold": "p50 p99 mb_s"},
    "Groups and transactions": {
        "group": "join_s≤0.6 leave_s≤1 broker_cpu_s", "commits": "commits_s≥1.5 cpu_us_per_op≤0.5", "transactions": "transactions_s≥1.5 cpu_us_per_op", "load-offsets": "load_s≤0.2 broker_cpu_s rss_mb",
        "consumer-protocol/all-join": "stable_s≤1 broker_cpu_s≤0.5 rss_mb", "consumer-protocol/one-joins": "stable_s moved broker_cpu_s", "consumer-protocol/consuming": "p99 kept_max_ms"},
    "The log": {"recover": "restart_kill9_s≤0.2", "clean": "mb_s≥1.5 cpu_s_per_gb", "convert": CODEC}}


def figure(run, key):
    if key == "cpu_s_per_gb_without_jit":
        return (run["broker_cpu_s"] - run["jit_cpu_s"]) / run["gb"]
    return run[key]


def number(v):
    return f"{v:,.0f}" if v >= 100 else f"{v:.3g}"


def row(pairs, shown):
    key, sign, aim = shown.partition("≥" if "≥" in shown else "≤")
    theirs, ours = (statistics.median(figure(run, key) for run in side) for side in zip(*pairs))
    ratios = [figure(b, key) / figure(k, key) for k, b in pairs]
    ratio = statistics.median(ratios)
    spread = f"{min(ratios):.3g} – {max(ratios):.3g}" if len(ratios) > 1 else ""
    missed = aim and (ratio < float(aim) if sign == "≥" else ratio > float(aim))
    return f"{LABELS[key]} | {number(theirs)} | {number(ours)} | {ratio:.3g} | {spread} | {sign} {aim}{' **missed**' if missed else ''}"


def main():
    runs = [json.loads(line) for name in sys.argv[1:] for line in open(name)]
    peers = [peer for peer in PEERS if any(r["target"] == peer for r in runs)]
    for (title, table), peer in itertools.product(TABLES.items(), peers):
        print(f"## {title}{'' if peer == 'kafka' else ', beside ' + PEERS[peer]}\n\n| workload (pairs) | figure | {PEERS[peer]} | Barnabas | ratio | range | aim |\n|---|---|--:|--:|--:|--:|---|")
        for family, figures in table.items():
            for w in dict.fromkeys(r["workload"] for r in runs if family in (r["workload"], r["workload"].partition("/")[0])):
                pairs = list(zip(*([r for r in runs if (r["workload"], r["target"]) == (w, target)] for target in (peer, "barnabas"))))
                for i, shown in enumerate(figures.split() if pairs else []):
                    print(f"| {'' if i else f'{w} ({len(pairs)})'} | {row(pairs, shown)} |")
        print()


if __name__ == "__main__":
    main()
