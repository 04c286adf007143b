#!/usr/bin/env python3
"""Prints the table of BENCHMARKS.md from the JSON lines of bench.py --out, and draws its chart.

Figures are medians. A ratio is that of the printed figures; its range is that of the rounds' ratios. Rows without runs are left out."""
import argparse
import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from statistics import median

import chart
from memory import HEAPS_MB
from service import LADDER, P99_LIMIT_MS

TARGETS = {"barnabas": "Barnabas", "kafka": "Kafka 3.9.1", "kafka4": "Kafka 4.4.0"}
LADDERS = {"service-ladder": "plaintext", "secure-ladder": "TLS and SASL", "durable-ladder": "a sync before each acknowledgement"}
MORE_IS_BETTER = ("sustained_records_s", "mb_s", "requests_s", "commits_s", "transactions_s")
CPU_KEYS = ("broker_cores", "broker_cpu_s", "cpu_s_per_gb", "cpu_us_per_op")
SLOWED = 0.9  # of the throughput with the default heap
ROUNDS = 3
Figures = dict[int, float]  # by round


def figure(run: dict, key: str) -> float:
    """CPU figures leave out the JIT compiler, which is idle in a broker that has run for long."""
    if key in CPU_KEYS and run.get("jit_cpu_s"):
        return run[key] * (1 - run["jit_cpu_s"] / run["broker_cpu_s"])
    return run[key]


class Runs:
    """Of two runs with the same workload, target and round, the later one counts."""

    def __init__(self, paths: list[str]) -> None:
        self.runs: list[dict] = []
        for path in paths:
            with open(path) as f:
                self.runs += [json.loads(line) for line in f if line.strip()]

    def figures(self, workload: str, target: str, key: str) -> Figures:
        return {r["round"]: figure(r, key) for r in self.runs if (r["workload"], r["target"]) == (workload, target)}

    def passes(self, workload: str, key: str) -> Figures:
        """For the workloads that alternate within one round."""
        return dict(enumerate(r[key] for r in self.runs if (r["workload"], r["target"]) == (workload, "barnabas")))

    def limit(self, test: str, key: str) -> Figures:
        """The test uses one connection, so the highest throughput follows from the CPU time of its two ends."""
        def value(r: dict) -> float:
            return 1000 * r["cores"] / (r[test]["cpu_s_per_gb"] + r[test]["peer_cpu_s_per_gb"]) if key == "mb_s" else r[test][key]
        return dict(enumerate(value(r) for r in self.runs if r["workload"] == "limits"))

    def smallest_heap(self, target: str) -> int:
        """Returns the last heap before the first one that slows the target or fails in a round."""
        default, smallest = self.figures(f"memory/{HEAPS_MB[0]}", target, "mb_s"), HEAPS_MB[0]
        for heap in HEAPS_MB[1:]:
            rates = self.figures(f"memory/{heap}", target, "mb_s")
            if not rates or rates.keys() != default.keys() or median(rates[i] / default[i] for i in rates) < SLOWED:
                break
            smallest = heap
        return smallest


@dataclass(frozen=True)
class Row:
    label: str
    workload: str
    key: str
    limit: Callable[[Runs], Figures] = lambda _: {}

    def figures(self, runs: Runs, target: str) -> Figures:
        return runs.figures(self.workload, target, self.key)


@dataclass(frozen=True)
class HeapRow(Row):
    """Kafka has a run for each heap size."""
    heap_mb: Callable[[Runs, str], int] = lambda _runs, _target: HEAPS_MB[0]

    def figures(self, runs: Runs, target: str) -> Figures:
        if target == "barnabas":
            return super().figures(runs, target)
        return runs.figures(f"{self.workload}/{self.heap_mb(runs, target)}", target, self.key)


def bulk(label: str, workload: str, key: str, test: str) -> Row:
    return Row(label, workload, key, lambda runs: runs.limit(test, key))


def small_requests(label: str, conns: int, key: str) -> Row:
    return Row(f"{conns:,} connections, {label}", f"many/{conns}", key, lambda runs: runs.figures(f"many/{conns}-minimal", "barnabas", key))


def in_service(rate: str, workload: str, minimal: str = "") -> list[Row]:
    return [Row(f"{rate} records/s, CPU cores", workload, "broker_cores", lambda runs: runs.figures(minimal, "barnabas", "broker_cores")),
            Row(f"{rate} records/s, p99, ms", workload, "p99", lambda runs: runs.figures(workload, "barnabas", "echo_p99"))]


SECTIONS = {
    "Three replicas, acks=all": [
        *in_service("20,000", "service", "service/minimal"),
        *in_service("5,000", "service/quarter", "service/quarter-minimal"),
        *in_service("in Kafka 4's default batches, 20,000", "linger", "linger/minimal"),
        *in_service("keyed, 10,000", "keyed"),
        *in_service("keyed, 2,500", "keyed/quarter"),
        *in_service("with TLS and SASL, 20,000", "secure"),
        *in_service("with TLS and SASL, 5,000", "secure/quarter"),
        Row("equal work, CPU µs a batch", "equal-work", "cpu_us_per_op"),
        Row("one synchronous producer, p50, ms", "lone-rf3", "p50"),
        *(Row(f"highest rate, {name}, records/s", workload, "sustained_records_s") for workload, name in LADDERS.items()),
        Row("p99 at 2,000 records/s, ms", "service-ladder/2000", "p99", lambda runs: runs.figures("service-ladder/2000", "barnabas", "echo_p99")),
        Row("CPU time of that run, s", "service-ladder/2000", "broker_cpu_s"),
        Row("a restarted broker returns to the ISRs, s", "rejoin", "seconds")],
    "Mixed traffic over TLS": [
        Row(f"{name}, {label}", workload, key) for name, workload in (("three brokers", "mixed-3"), ("one broker", "mixed-1"))
        for label, key in (("CPU cores", "broker_cores"), ("p99, ms", "p99"), ("memory, MB", "rss_mb"))],
    "Produce to one broker": [
        Row("MB/s", "produce-1k/kgo", "mb_s"),
        Row("MB/s with the default flush policy, where only Barnabas syncs", "produce-1k-default/kgo", "mb_s"),
        bulk("CPU s/GB", "produce-1k/kgo", "cpu_s_per_gb", "recv_crc_write"),
        *(Row(f"{codec}, prepared requests, CPU s/GB", f"produce-{codec}/raw", "cpu_s_per_gb") for codec in ("lz4", "zstd", "snappy", "gzip")),
        *(small_requests(label, conns, key) for conns in (500, 2000)
          for label, key in (("requests/s", "requests_s"), ("CPU µs a request", "cpu_us_per_op")))],
    "Consume a backlog, with prepared requests": [
        bulk("eight readers, from the page cache, MB/s", "consume/8-raw", "mb_s", "sendfile"),
        bulk("their CPU s/GB", "consume/8-raw", "cpu_s_per_gb", "sendfile"),
        Row("one reader, from the disk, MB/s", "cold-read", "mb_s"),
        Row("its CPU s/GB", "cold-read", "cpu_s_per_gb"),
        Row("p99 of live produce beside it, ms", "backlog/cold", "ack_p99"),
        Row("one reader over TLS, from the page cache, MB/s", "tls/consume", "mb_s"),
        Row("its CPU s/GB", "tls/consume", "cpu_s_per_gb")],
    "Other work of one broker": [
        Row("transactions/s", "transactions/50", "transactions_s"),
        Row("offset commits/s", "commits/200", "commits_s"),
        Row("compaction, MB/s", "clean/100b", "mb_s"),
        HeapRow("memory under produce load, MB", "memory", "rss_mb"),
        HeapRow("the same with Kafka's smallest heap", "memory", "rss_mb", heap_mb=Runs.smallest_heap),
        Row("start until ready, s", "coldstart", "ready_s")],
    "Longest gap in acknowledgements": [
        Row("the leader shuts down, ms", "failover/sigterm", "gap_ms"),
        Row("its process is killed, ms", "failover/kill9", "gap_ms")]}
# These have another peer than a Kafka broker: label, workload, the peer's name and workload.
COPIES = [("a mirror copies a backlog, MB/s", "mirror-lz4/mirror", "MirrorMaker 2", "mirror-lz4/mm2"),
          ("a backup, MB/s", "backup-rate/backup", "a plain upload", "backup-rate/upload"),
          ("a restore, MB/s", "backup-rate/restore", "a plain download", "backup-rate/download")]


def number(value: float) -> str:
    if value == 0:
        return "none"
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def cell(figures: Figures) -> str:
    if not figures:
        return ""
    return number(median(figures.values())) + f" ({len(figures)} of {ROUNDS} rounds)" * (len(figures) < ROUNDS)


def printed(figures: Figures) -> float:
    return float(number(median(figures.values())).replace(",", "").replace("none", "0"))


def ratio(ours: Figures, peers: list[Figures], more_is_better: bool) -> str:
    """Compares with the peer whose median is better."""
    if not any(peers):
        return ""
    theirs = (max if more_is_better else min)(filter(None, peers), key=printed)
    rounds = [ours[i] / theirs[i] for i in ours if theirs.get(i)]
    if not rounds or not printed(theirs):
        return ""
    return f"{number(printed(ours) / printed(theirs))} ({number(min(rounds))} – {number(max(rounds))})"


def table(runs: Runs) -> Iterator[str]:
    targets = [target for target in TARGETS if any(r["target"] == target for r in runs.runs)]
    yield f"| | {' | '.join(TARGETS[target] for target in targets)} | ratio | machine's limit |"
    yield "|---|" + "--:|" * (len(targets) + 2)
    for title, rows in SECTIONS.items():
        measured = [row for row in rows if row.figures(runs, "barnabas")]
        if measured:
            yield f"| **{title}** |" + " |" * (len(targets) + 2)
        for row in measured:
            ours, *kafkas = figures = [row.figures(runs, target) for target in targets]
            yield f"| {' | '.join([row.label, *map(cell, figures), ratio(ours, kafkas, row.key in MORE_IS_BETTER), cell(row.limit(runs))])} |"


def copies(runs: Runs) -> Iterator[str]:
    rows = [(label, runs.passes(workload, "mb_s"), peer, runs.passes(beside, "mb_s")) for label, workload, peer, beside in COPIES]
    if rows := [f"| {label} | {cell(ours)} | {peer} | {cell(theirs)} | {ratio(ours, [theirs], True)} |" for label, ours, peer, theirs in rows if ours]:
        yield from ["| | Barnabas | beside | | ratio |", "|---|--:|---|--:|--:|", *rows, ""]


def queues(runs: Runs) -> Iterator[str]:
    rows = []
    for workload in dict.fromkeys(r["workload"] for r in runs.runs if r["workload"].startswith(("queue/", "queue-1mb/"))):
        rate, cpu, share = ([runs.figures(workload, t, key) for t in ("barnabas", "kafka4")] for key in ("records_s", "cpu_s_per_gb", "least_share"))
        cells = [f"`{workload}`", *map(cell, rate), ratio(rate[0], rate[1:], True), ratio(cpu[0], cpu[1:], False), "; ".join(map(cell, share))]
        rows.append(f"| {' | '.join(cells)} |")
    if rows:
        yield "| partitions × members | Barnabas, records/s | Kafka 4.4.0 | ratio | ratio of CPU per record | least share |"
        yield from ["|---|--:|--:|--:|--:|--:|", *rows, ""]


def heaps(runs: Runs) -> Iterator[str]:
    for target, name in list(TARGETS.items())[1:]:
        if runs.figures(f"memory/{HEAPS_MB[0]}", target, "rss_mb"):
            yield f"{name}: the smallest heap is {runs.smallest_heap(target)} MB."


def p99_by_rate(runs: Runs, workload: str, target: str) -> chart.Line:
    """Leaves out a rate that some round did not reach, since the others alone would look better than the target is."""
    rounds = len(runs.figures(workload, target, "sustained_records_s"))
    by_rate = {rate: runs.figures(f"{workload}/{rate}", target, "p99") for rate in LADDER}
    return {rate: median(p99.values()) for rate, p99 in by_rate.items() if p99 and len(p99) == rounds}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--chart", metavar="SVG", help="also write the chart of latency against load to this file")
    parser.add_argument("runs", nargs="+")
    args = parser.parse_args()
    try:
        runs = Runs(args.runs)
    except (OSError, ValueError) as e:
        parser.error(f"cannot read the runs: {e}")
    print(*table(runs), "", *copies(runs), *queues(runs), *heaps(runs), sep="\n")
    if args.chart:
        panels = {name: [p99_by_rate(runs, workload, target) for target in TARGETS] for workload, name in LADDERS.items()}
        with open(args.chart, "w") as f:
            f.write(chart.draw(list(TARGETS.values()), panels, P99_LIMIT_MS))


if __name__ == "__main__":
    main()
