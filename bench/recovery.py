"""The workloads recover-1gb and recover-10gb: what a start reads after a kill under light writes."""
import os, signal, time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from types import ModuleType

Rows = Iterator[tuple[str, dict]]
PARTITIONS = 20  # 10 GB leave each active segment half full
LIGHT_SECONDS = 90
SESSION_SECONDS = 9  # Kafka does not start until the killed broker's session is over


def recover(bench: ModuleType, gigabytes: int, target: str, _brokers: int) -> Rows:
    c = bench.Cluster(target, 1).up()
    try:
        def start() -> dict:
            c.start(0)
            seconds, _ = bench.until_up(c, 0, topic="t", parts=PARTITIONS)
            return dict(read_mb=bench.field(c.procs[0].pid, "io", "rchar") / 1e6, restart_kill9_s=seconds)

        c.gen("create", topic="t", parts=PARTITIONS, rf=1, dur="60s")
        c.gen("rawproduce", topic="t", bytes=bench.gb(gigabytes), size=1000, acks=1, limit=900)
        with ThreadPoolExecutor(1) as pool:
            # The client outlasts the broker by a moment, and then fails.
            pool.submit(c.gen, "e2e", "-spread", topic="t", size=1000, acks=-1, rate=100, dur=f"{LIGHT_SECONDS + 5}s", limit=LIGHT_SECONDS + 5)
            time.sleep(LIGHT_SECONDS)
            c.kill(0, signal.SIGKILL)
            time.sleep(SESSION_SECONDS)
        stored = sum(os.path.getsize(f"{c.dir}/b0/data/t-{p}/{0:020}.log") for p in range(PARTITIONS))
        yield "", start() | dict(stored_mb=stored / 1e6)
    finally:
        c.down()


def workloads(bench: ModuleType) -> dict[str, Callable[[str, int], Rows]]:
    return {f"recover-{n}gb": partial(recover, bench, n) for n in (1, 10)}
