"""The workloads that show what checking for damage costs: tail-rfN, cold-read and scrub."""
import signal, time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from types import ModuleType
from typing import Any

from throughput import median_pass

Rows = Iterator[tuple[str, dict]]
SCRUB_RATE = 16 << 20  # the default of barnabas.scrub.max.bytes.per.second


def tail(bench: ModuleType, rf: int, target: str, _brokers: int) -> Rows:
    """Produces as fast as possible: alone, and then with a consumer at the end of the log."""
    volume = bench.gb(2 / rf)
    c = bench.Cluster(target, rf).up()
    try:
        def produce(topic: str, size: int = volume) -> dict:
            return c.gen("rawproduce", topic=topic, bytes=size, size=1000, acks=-1)

        def tailed(topic: str) -> dict:
            began = time.time()
            with ThreadPoolExecutor(1) as pool:
                consumed = pool.submit(c.gen, "rawconsume", "-tail", topic=topic, bytes=volume, size=1000)
                r = produce(topic)
            took = time.time() - began
            return dict(gb=r["gb"], mb_s=r["gb"] * 1000 / took, client_cpu_s=r["client_cpu_s"] + consumed.result()["client_cpu_s"])

        for topic in ("warm", "produce", "tail"):
            c.gen("create", topic=topic, parts=6, rf=rf, dur="60s")
        c.warm(lambda: produce("warm", volume // 10), lambda: c.gen("rawconsume", topic="warm", size=1000), most=20)
        for row, load in (("produce", produce), ("tail", tailed)):
            c.make_room(volume * rf)
            yield row, c.measure(partial(load, row))
    finally:
        c.down()


def cold_read(bench: ModuleType, target: str, _brokers: int) -> Rows:
    """Reads a log from the disk after a restart, so that no part of it is a recent append."""
    def read(c: Any) -> dict:
        return c.gen("rawconsume", topic="old", size=1000)

    def prepare(c: Any) -> None:
        c.gen("create", topic="old", parts=6, rf=1, dur="60s")
        c.gen("rawproduce", topic="old", bytes=bench.gb(2), size=1000, acks=1)
        c.kill(0, signal.SIGTERM)
        c.start(0)
        bench.until_up(c, 0, topic="old", parts=6)
        c.warm(lambda: [read(c) for _ in range(8)])

    c = bench.kept_cluster(target, 1, "", prepare)
    yield "", median_pass(c, partial(read, c), bench.gb(2))


def scrub(bench: ModuleType, target: str, _brokers: int) -> Rows:
    """Produce latency while a period too short to keep holds the scrubber at its highest default rate."""
    c = bench.Cluster(target, 1, "barnabas.scrub.period.ms=1000").up()
    try:
        for topic in ("old", "live"):
            c.gen("create", topic=topic, parts=6, rf=1, dur="60s")
        c.gen("rawproduce", topic="old", bytes=bench.gb(1), size=1000, acks=1)
        bench.evict(f"{bench.RUN}/b0/data/old-*/*.log")
        c.warm(lambda: c.gen("e2e", topic="live", size=100, acks=-1, rate=2000, dur="1s"), most=20)

        def live() -> dict:
            began, before = time.time(), bench.field(c.procs[0].pid, "io", "read_bytes")
            r = c.gen("e2e", topic="live", size=100, acks=-1, rate=2000, dur=bench.seconds(20))
            rate = (bench.field(c.procs[0].pid, "io", "read_bytes") - before) / (time.time() - began)
            if (rate > 0.8 * SCRUB_RATE) != (target == "barnabas"):
                raise RuntimeError(f"{target} read {rate / 1e6:.1f} MB/s from the disk; the scrubber's rate is {SCRUB_RATE / 1e6:.1f}")
            return r["ack"] | dict(scrub_mb_s=round(rate / 1e6, 1), client_cpu_s=r["client_cpu_s"])
        yield "", c.measure(live)
    finally:
        c.down()


def workloads(bench: ModuleType) -> dict[str, Callable[[str, int], Rows]]:
    return {"tail-rf1": partial(tail, bench, 1), "tail-rf3": partial(tail, bench, 3), "cold-read": partial(cold_read, bench), "scrub": partial(scrub, bench)}
