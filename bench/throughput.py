"""The workloads that move many bytes: produce-*, consume, tls, backlog, clean and rejoin.

Each keeps its warm cluster for all rounds, so that the runs of a pair are seconds apart."""
import glob, os, signal, statistics, time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from types import ModuleType
from typing import Any

Rows = Iterator[tuple[str, dict]]
TLS = """listeners=PLAINTEXT://127.0.0.1:{port},SSL://127.0.0.1:{secure_port}
advertised.listeners=PLAINTEXT://127.0.0.1:{port},SSL://127.0.0.1:{secure_port}
ssl.keystore.location=KEYS/broker.jks
ssl.keystore.password=sesame1
"""


def median_pass(c: Any, consume: Callable[[], dict], cold_bytes: int = 0) -> dict:
    """Returns the median of three passes, since one is short. With cold_bytes, each reads that much from the disk."""
    def one() -> dict:
        if not cold_bytes:
            return c.measure(consume)
        c.make_room(cold_bytes)
        return c.measure(partial(c.from_disk, consume))
    return sorted((one() for _ in range(3)), key=lambda r: r["mb_s"])[1]


def produce(bench: ModuleType, size: int, acks: int, rf: int, volume: float, codec: str, target: str, _brokers: int, policy: str = "") -> Rows:
    def write(c: Any, command: str, topic: str, gb: float) -> dict:
        return c.gen(command, topic=topic, bytes=bench.gb(gb), size=size, acks=acks, codec=codec)

    def prepare(c: Any) -> None:
        topic = c.new_topic(parts=6, rf=rf)
        c.warm(partial(write, c, "rawproduce", topic, volume / 3), partial(write, c, "produce", topic, volume / 6))

    config = "barnabas.flush.policy=" + policy if policy and target in bench.COMMANDS else ""
    c = bench.kept_cluster(target, rf, config, prepare)
    for row, command in (("kgo", "produce"), ("raw", "rawproduce")):
        topic = c.new_topic(parts=6, rf=rf)
        c.make_room(bench.gb(volume) * rf)
        yield row, c.measure(partial(write, c, command, topic, volume))


def consume(bench: ModuleType, target: str, _brokers: int) -> Rows:
    def prepare(c: Any) -> None:
        c.gen("create", topic="t", parts=6, rf=1, dur="60s")
        c.gen("rawproduce", topic="t", bytes=bench.gb(2), size=1000, acks=1)
        os.sync()
        c.warm(lambda: c.gen("rawconsume", topic="t", n=4), lambda: c.gen("consume", topic="t"))

    c = bench.kept_cluster(target, 1, "", prepare)
    for row, command, consumers in (("1-kgo", "consume", 1), ("1-raw", "rawconsume", 1), ("8-raw", "rawconsume", 8)):
        yield row, median_pass(c, partial(c.gen, command, topic="t", n=consumers, size=1000))


def tls(bench: ModuleType, target: str, _brokers: int) -> Rows:
    def run(c: Any, command: str, topic: str, gb: float = 0) -> dict:
        return c.gen(command, "-tls", port=c.base + bench.SECURE_PORTS, topic=topic, bytes=bench.gb(gb), size=1000, acks=1)

    def prepare(c: Any) -> None:
        written, read = c.new_topic(parts=6, rf=1), c.new_topic(parts=6, rf=1)
        run(c, "rawproduce", read, 1)
        c.warm(partial(run, c, "rawproduce", written, 0.3), partial(run, c, "rawconsume", read))

    c = bench.kept_cluster(target, 1, TLS.replace("KEYS", bench.KEYS), prepare)
    topic = c.new_topic(parts=6, rf=1)
    c.make_room(bench.gb(1))
    yield "produce", c.measure(partial(run, c, "rawproduce", topic, 1))
    os.sync()
    yield "consume", median_pass(c, partial(run, c, "rawconsume", topic))
    yield "cold", median_pass(c, partial(run, c, "rawconsume", topic), bench.gb(1))


def backlog(bench: ModuleType, target: str, _brokers: int) -> Rows:
    """A live producer and consumer, alone and then beside a consumer that reads a backlog from the disk again and again."""
    def live(c: Any) -> dict:
        r = c.gen("e2e", topic="live", size=100, acks=-1, rate=1000, lead="0.5s", dur=bench.seconds(10))
        return r | dict(ack_p99=r["ack"]["p99"])

    def prepare(c: Any) -> None:
        for topic in ("old", "live"):
            c.gen("create", topic=topic, parts=6, rf=1, dur="60s")
        c.gen("rawproduce", topic="old", bytes=bench.gb(2), size=1000, acks=1)
        c.warm(partial(live, c), lambda: c.gen("rawconsume", topic="old", size=1000))
        os.sync()

    def beside() -> dict:
        passes = []
        with ThreadPoolExecutor(1) as pool:
            latency = pool.submit(live, c)
            while not latency.done():
                bench.evict(f"{c.dir}/b0/data/old-*/*.log")
                passes.append(c.from_disk(lambda: c.gen("rawconsume", topic="old", size=1000)))
        r = latency.result()
        r["client_cpu_s"] += sum(p["client_cpu_s"] for p in passes)
        return r | dict(mb_s=statistics.median(p["mb_s"] for p in passes))

    c = bench.kept_cluster(target, 1, "", prepare)
    yield "alone", c.measure(partial(live, c))
    yield "cold", c.measure(beside)


def compact(bench: ModuleType, c: Any, topic: str) -> dict:
    """Enables compaction, and waits until the cleaner's checkpoint has all but the active segment."""
    data = f"{c.dir}/b0/data"
    logs = sorted(glob.glob(f"{data}/{topic}-0/*.log"))
    sealed, active = sum(map(os.path.getsize, logs[:-1])), int(os.path.basename(logs[-1])[:-4])
    began = time.time()
    c.gen("alter", topic=topic, set="cleanup.policy=compact,min.cleanable.dirty.ratio=0.01")
    while f"{topic} 0 {active}\n" not in bench.read(f"{data}/cleaner-offset-checkpoint"):
        time.sleep(0.01)
        if time.time() > began + 200:
            raise RuntimeError("the log is not cleaned")
    took = time.time() - began
    left = sum(map(os.path.getsize, glob.glob(f"{data}/{topic}-0/*.log"))) - os.path.getsize(logs[-1])
    return dict(seconds=took, mb_s=sealed / 1e6 / took, gb=sealed / 1e9, left_gb=left / 1e9)


def clean(bench: ModuleType, target: str, _brokers: int) -> Rows:
    """One cleaner thread, and each key four times."""
    def both(c: Any, share: float) -> Rows:
        for row, size, gb, codec in (("100b", 100, 0.6, "none"), ("1k-lz4", 1000, 1.5, "lz4")):
            volume = bench.gb(gb * share)
            topic = c.new_topic(parts=1, rf=1, set=f"segment.bytes={max(1, int(64 * bench.SCALE)) << 20}")
            c.gen("keyed", topic=topic, bytes=volume, size=size, keys=volume // size // 4, codec=codec)
            os.sync()
            bench.fault_in(volume)
            yield row, c.measure(partial(compact, bench, c, topic))

    yield from both(bench.kept_cluster(target, 1, "log.cleaner.backoff.ms=100", lambda c: c.warm(lambda: list(both(c, 0.5)))), 1)


def rejoin(bench: ModuleType, target: str, _brokers: int) -> Rows:
    """One of three brokers is shut down, misses 2 GB in 100 partitions, and is started again."""
    def cycle(c: Any, volume: int) -> dict:
        def start() -> dict:
            began = time.time()
            c.start(2)
            c.gen("meta", topic="t", parts=100, rf=3, brokers=3, dur="200s")
            return dict(seconds=time.time() - began, gb=written)

        c.kill(2, signal.SIGTERM)
        c.make_room(3 * volume)
        written = c.gen("rawproduce", topic="t", bytes=volume, size=1000, acks=-1)["gb"]
        os.sync()
        bench.fault_in(volume)
        return c.measure(start)

    def prepare(c: Any) -> None:
        c.gen("create", topic="t", parts=100, rf=3, dur="60s")
        cycle(c, bench.gb(2))

    config = "auto.leader.rebalance.enable=false\nzookeeper.session.timeout.ms=18000"
    yield "", cycle(bench.kept_cluster(target, 3, config, prepare), bench.gb(2))


def workloads(bench: ModuleType) -> dict[str, Callable[[str, int], Rows]]:
    # record bytes, acks, replication factor, GB, codec
    produced = {"100b": (100, 1, 1, 1, "none"), "1k": (1000, -1, 1, 2, "none"), "rf3": (1000, -1, 3, 1, "none"), "gzip": (1000, 1, 1, 1, "gzip"),
                **{codec: (1000, 1, 1, 2, codec) for codec in ("lz4", "zstd", "snappy")}}
    return {**{"produce-" + name: partial(produce, bench, *args) for name, args in produced.items()},
            "produce-1k-default": partial(produce, bench, *produced["1k"], policy="thin-isr"),
            **{run.__name__: partial(run, bench) for run in (consume, tls, backlog, clean, rejoin)}}
