"""The memory of a broker under produce load. Kafka's is mostly its heap, so it runs with several."""
import subprocess
import sys
from collections.abc import Callable, Iterator
from functools import partial
from types import ModuleType

Rows = Iterator[tuple[str, dict]]
HEAPS_MB = (1024, 512, 384, 256)  # the default of its scripts first
GIVE_UP_BELOW = 0.7  # of the throughput with the default heap


def under_load(bench: ModuleType, target: str, heap_mb: int) -> dict:
    cluster = bench.Cluster(target, 1, heap_mb=heap_mb).up()
    try:
        cluster.gen("create", topic="t", parts=6, rf=1, dur="60s")
        load = partial(cluster.gen, "produce", topic="t", size=1000, acks=-1, limit=60)
        cluster.warm(partial(load, bytes=bench.gb(1)))
        cluster.make_room(bench.gb(4))
        return cluster.measure(partial(load, bytes=bench.gb(4)))
    finally:
        cluster.down()


def memory(bench: ModuleType, target: str, _brokers: int) -> Rows:
    if target in bench.COMMANDS:
        yield "", under_load(bench, target, HEAPS_MB[0])
        return
    rates = []
    for heap_mb in HEAPS_MB:
        try:
            result = under_load(bench, target, heap_mb)
        except (RuntimeError, subprocess.TimeoutExpired) as e:
            if heap_mb == HEAPS_MB[0]:
                raise
            print(f"# {target} fails with a heap of {heap_mb} MB: {e}", file=sys.stderr)
            return
        yield str(heap_mb), result
        rates.append(result["mb_s"])
        if rates[-1] < GIVE_UP_BELOW * rates[0]:
            return


def workloads(bench: ModuleType) -> dict[str, Callable[[str, int], Rows]]:
    return {"memory": partial(memory, bench)}
