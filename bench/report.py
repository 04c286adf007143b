#!/usr/bin/env python3
"""Prints the table of BENCHMARKS.md from the JSON lines of bench.py --out, and draws its chart.

Figures are medians. A ratio compares Barnabas with the better Kafka of the same round."""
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
MORE_IS_BETTER = ("sustained_records_s", "mb_s", "requests_s")
SLOWED = 0.9  # of the throughput with the default heap
ROUNDS = 3
Figures = dict[int, float]  # by round


class Runs:
    """Of two runs with the same workload, target and round, the later one counts."""

    def __init__(self, paths: list[str]) -> None:
        self.runs: list[dict] = []
        for path in paths:
            with open(path) as f:
                self.runs += [json.loads(line) for line in f if line.strip()]

    def figures(self, workload: str, target: str, key: str) -> Figures:
        return {r["round"]: r[key] for r in self.runs if (r["workload"], r["target"]) == (workload, target)}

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
        if self.workload == "memory" and target != "barnabas":
            return runs.figures(f"memory/{runs.smallest_heap(target)}", target, self.key)
        return runs.figures(self.workload, target, self.key)


def bulk(label: str, workload: str, key: str, test: str) -> Row:
    return Row(label, workload, key, lambda runs: runs.limit(test, key))


SECTIONS = {
    "Three brokers in service": [
        *(Row(f"highest rate, {name}, records/s", workload, "sustained_records_s") for workload, name in LADDERS.items()),
        Row("p50 at 2,000 records/s, ms", "service-ladder/2000", "p50"),
        Row("p99 at 2,000 records/s, ms", "service-ladder/2000", "p99", lambda runs: runs.figures("service-ladder/2000", "barnabas", "echo_p99")),
        Row("CPU time of that run, s", "service-ladder/2000", "broker_cpu_s")],
    "One broker": [
        Row("produce, MB/s", "produce-1k/kgo", "mb_s"),
        bulk("produce, CPU s/GB", "produce-1k/kgo", "cpu_s_per_gb", "recv_crc_write"),
        bulk("produce, prepared requests, MB/s", "produce-1k/raw", "mb_s", "recv_crc_write"),
        Row("consume, MB/s", "consume/1-kgo", "mb_s"),
        bulk("consume, prepared requests, MB/s", "consume/1-raw", "mb_s", "sendfile"),
        bulk("consume, prepared requests, CPU s/GB", "consume/1-raw", "cpu_s_per_gb", "sendfile"),
        Row("consume from the disk, prepared requests, MB/s", "cold-read", "mb_s"),
        Row("2,000 connections, requests/s", "many/2000", "requests_s"),
        Row("2,000 connections, CPU µs a request", "many/2000", "cpu_us_per_op"),
        Row("memory under produce load, MB", "memory", "rss_mb"),
        Row("start until ready, s", "coldstart", "ready_s")],
    "Longest gap in acknowledgements": [
        Row("the leader shuts down, ms", "failover/sigterm", "gap_ms"),
        Row("its process is killed, ms", "failover/kill9", "gap_ms")]}


def number(value: float) -> str:
    if value == 0:
        return "none"
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def cell(figures: Figures, with_range: bool = False) -> str:
    if not figures:
        return ""
    values = figures.values()
    notes = [f"{number(min(values))} – {number(max(values))}"] * with_range + [f"{len(values)} of {ROUNDS} rounds"] * (len(values) < ROUNDS)
    return number(median(values)) + (f" ({', '.join(notes)})" if notes else "")


def ratios(ours: Figures, kafkas: list[Figures], more_is_better: bool) -> Figures:
    best = max if more_is_better else min
    better = {i: best(k[i] for k in kafkas) for i in ours if all(i in k for k in kafkas)}
    return {i: ours[i] / theirs for i, theirs in better.items() if theirs}


def table(runs: Runs) -> Iterator[str]:
    yield f"| | {' | '.join(TARGETS.values())} | ratio | machine's limit |"
    yield "|---|--:|--:|--:|--:|--:|"
    for title, rows in SECTIONS.items():
        yield f"| **{title}** | | | | | |"
        for row in rows:
            ours, *kafkas = figures = [row.figures(runs, target) for target in TARGETS]
            ratio = cell(ratios(ours, kafkas, row.key in MORE_IS_BETTER), with_range=True)
            yield f"| {' | '.join([row.label, *map(cell, figures), ratio, cell(row.limit(runs))])} |"


def heaps(runs: Runs) -> Iterator[str]:
    for target, name in list(TARGETS.items())[1:]:
        if default := runs.figures(f"memory/{HEAPS_MB[0]}", target, "rss_mb"):
            yield f"{name}: the smallest heap is {runs.smallest_heap(target)} MB; with {HEAPS_MB[0]} MB its RSS is {cell(default)} MB."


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
    print(*table(runs), "", *heaps(runs), sep="\n")
    if args.chart:
        panels = {name: [p99_by_rate(runs, workload, target) for target in TARGETS] for workload, name in LADDERS.items()}
        with open(args.chart, "w") as f:
            f.write(chart.draw(list(TARGETS.values()), panels, P99_LIMIT_MS))


if __name__ == "__main__":
    main()
