"""Share groups: the rate at which members accept a backlog, and what the age of a queue costs."""
import json
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from functools import partial
from types import ModuleType
from typing import Any

Rows = Iterator[tuple[str, dict]]
RECORD_BYTES, BATCH_BYTES, BACKLOG_BYTES, SECONDS = 100, 16_000, 4e9, 8
PARTITIONS, MEMBERS = (1, 12), (1, 10, 100)
CONFIG = "group.share.heartbeat.interval.ms=500\ngroup.share.min.heartbeat.interval.ms=500\n"
ENABLE = "group.coordinator.rebalance.protocols=classic,consumer,share\n"
ONE_BROKER = "share.coordinator.state.topic.replication.factor=1\nshare.coordinator.state.topic.min.isr=1\n"


def accept(bench: ModuleType, c: Any, during: Callable[[], None] = lambda: None, **flags: object) -> dict:
    """Measures from the moment when all members have their partitions."""
    def result() -> dict:
        during()
        return json.loads(load.stdout.readline())

    command = [bench.GEN, "queue", f"-b=127.0.0.1:{c.base}", f"-size={RECORD_BYTES}", *(f"-{name}={value}" for name, value in flags.items())]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as load:
        if load.stdout.readline() != "READY\n":
            raise RuntimeError(f"loadgen queue: {load.stderr.read().strip()[-400:]}")
        return c.measure(result)


def rates(bench: ModuleType, fetch_bytes: int, target: str, _brokers: int) -> Rows:
    backlog = int(BACKLOG_BYTES * bench.SCALE)

    def run(c: Any, partitions: int, members: int, strict: int = 0) -> dict:
        return accept(bench, c, topic=f"q{partitions}", n=members, strict=strict, fetch=fetch_bytes, bytes=backlog // 2, dur=bench.seconds(SECONDS))

    def prepare(c: Any) -> None:
        for partitions in PARTITIONS:
            c.gen("create", topic=f"q{partitions}", parts=partitions, rf=1, dur="60s")
            c.gen("rawproduce", topic=f"q{partitions}", bytes=backlog, size=RECORD_BYTES, batch=BATCH_BYTES, acks=1)
        c.warm(partial(run, c, 12, 10), partial(run, c, 1, 10), partial(run, c, 12, 100, 10), most=120)

    c = bench.kept_cluster(target, 1, CONFIG + ONE_BROKER + ("" if target == "kafka4" else ENABLE), prepare)
    for partitions in PARTITIONS:
        for members in MEMBERS:
            yield f"{partitions}x{members}", run(c, partitions, members)
    yield "12x100-strict", run(c, 12, 100, 10)


def age(bench: ModuleType, target: str, _brokers: int) -> Rows:
    """Kills each broker in turn, which moves the partition and its state: when new, and with a backlog after many writes."""
    def kill(i: int) -> None:
        time.sleep(0.5)
        c.kill(i, signal.SIGKILL)

    c = bench.Cluster(target, 3, CONFIG + ("" if target == "kafka4" else ENABLE)).up()
    try:
        run = partial(accept, bench, c, topic="q", group="workers", strict=1, n=4)
        c.gen("create", topic="q", parts=1, rf=3, dur="60s")
        for name, backlog, seconds in (("new", 10_000_000, 2), ("old", int(BACKLOG_BYTES / 2 * bench.SCALE), 120)):
            c.gen("rawproduce", topic="q", bytes=backlog, size=RECORD_BYTES, batch=BATCH_BYTES, acks=-1)
            yield f"{name}-before", run(dur=bench.seconds(seconds))
            gaps = []
            for i in range(c.n):
                gaps.append(run(partial(kill, i), dur="4s")["gap_ms"])
                c.start(i)
                c.gen("meta", topic="q", parts=1, rf=3, brokers=3, dur="60s")
                time.sleep(2)  # for the ISRs of the internal topics
            yield name, run(dur="2s") | dict(gap_ms=max(gaps), gaps_ms=gaps)
    finally:
        c.down()


def workloads(bench: ModuleType) -> dict[str, Callable[[str, int], Rows]]:
    return {"queue": partial(rates, bench, 50 << 20), "queue-1mb": partial(rates, bench, 1 << 20), "queue-age": partial(age, bench)}
