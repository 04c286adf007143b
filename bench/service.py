"""A cluster in service: three brokers, 100 partitions, factor 3, acks=all, 1 KB records at a fixed rate, and a consumer."""
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from types import ModuleType
from typing import Any

Rows = Iterator[tuple[str, dict]]
P99_LIMIT_MS = 50
LADDER = (1000, 2000, 4000, 8000, 16000, 32000, 64000, 128000, 256000, 512000)  # records/s
STEADY_RATE = 10000  # records/s
STEPS, RECORDS_PER_STEP = 20000, 7
FLUSH_DUE_BYTES = 500_000  # enough for a partition to get a background flush 30 s later
SECURITY = """listeners=PLAINTEXT://127.0.0.1:{port},SASL_SSL://127.0.0.1:{secure_port}
advertised.listeners=PLAINTEXT://127.0.0.1:{port},SASL_SSL://127.0.0.1:{secure_port}
inter.broker.listener.name=SASL_SSL
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.inter.broker.protocol=PLAIN
listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="bench" password="bench" user_bench="bench";
ssl.keystore.location=KEYS/broker.jks
ssl.keystore.password=sesame1
ssl.truststore.location=KEYS/trust.jks
ssl.truststore.password=sesame1
"""


@dataclass(frozen=True)
class Mode:
    rate: int
    secure: bool = False  # TLS and SASL for clients and between brokers
    durable: bool = False  # every replica syncs before the acknowledgement
    keyed: bool = False  # consecutive records go to different partitions
    partitions: int = 100
    linger_ms: int = 0
    batch_bytes: int = 1_000_000


MODES = {"service": Mode(20000), "keyed": Mode(10000, keyed=True), "secure": Mode(20000, secure=True), "durable": Mode(5000, durable=True),
         "linger": Mode(20000, linger_ms=5, batch_bytes=16384)}  # the defaults of Kafka 4's producer
# These have the same broker configs. If they follow each other, they keep their clusters, which saves minutes of Kafka's warm-up.
SHARE_CLUSTERS = {"service", "keyed", "linger", "equal-work"}


class Service:
    """A warm cluster with its topic. It is kept for all rounds, since a JVM needs minutes to warm up."""

    def __init__(self, bench: ModuleType, target: str, mode: Mode) -> None:
        self.bench, self.mode = bench, mode
        config = "zookeeper.session.timeout.ms=18000\n"  # Kafka's default; a saturated JVM can miss 6 s
        if mode.secure:
            config += SECURITY.replace("KEYS", bench.KEYS)
        if mode.durable:
            config += "barnabas.flush.policy=always" if target in bench.COMMANDS else "log.flush.interval.messages=1"
        self.cluster: Any = bench.kept_cluster(target, 3, config, self.prepare)

    def prepare(self, cluster: Any) -> None:
        self.cluster = cluster
        cluster.require_topic("t", parts=self.mode.partitions, rf=3)
        cluster.warm(*(partial(self.load, rate, cluster.warm_step) for rate in (LADDER[0], self.mode.rate)), most=240)

    def load(self, rate: int, duration: str) -> dict:
        flags = ["-tls", "-sasl"] * self.mode.secure + ["-spread"] * self.mode.keyed + [f"-max-batch={self.mode.batch_bytes}"]
        port = self.cluster.base + self.bench.SECURE_PORTS * self.mode.secure
        return self.cluster.gen("e2e", *flags, port=port, topic="t", size=1000, acks=-1, rate=rate, lead="0.5s", dur=duration,
                                linger=f"{self.mode.linger_ms}ms")

    def measure(self, rate: int, seconds: float) -> dict:
        def beside_echo() -> dict:
            with ThreadPoolExecutor(1) as pool:
                echo = pool.submit(self.cluster.gen, "echo", size=1000, rate=200, dur=f"{seconds:g}s")
                r = self.load(rate, f"{seconds:g}s")
            return r | {f"echo_{p}": echo.result()[p] for p in ("p50", "p99", "p99.9")}

        self.cluster.make_room(int(rate * seconds * 3300))
        return self.cluster.measure(beside_echo) | dict(rate=rate)

    def minimal(self, like: dict, seconds: float) -> dict:
        """Repeats the batches of a run with a minimal program, which only sends, checksums and appends them."""
        batches = round(like["rate"] / like["records_per_batch"])
        self.cluster.make_room(int(like["rate"] * seconds * 3300))
        return self.cluster.gen("minimal-replicas", dir=self.bench.DIR, parts=self.mode.partitions, rate=batches,
                                size=like["rate"] * 1000 // batches, dur=f"{seconds:g}s")


def fixed_rate(bench: ModuleType, mode: Mode, target: str, _brokers: int) -> Rows:
    """At the full rate Kafka nearly saturates two cores, and so gets larger batches. At a quarter of it, each target has idle time."""
    service, seconds = Service(bench, target, mode), 15 * bench.SCALE
    for row, rate in (("", mode.rate), ("quarter", mode.rate // 4)):
        r = service.measure(rate, seconds)
        yield row, r
        if target == "barnabas" and mode in (MODES["service"], MODES["linger"]):
            yield f"{row}-minimal".lstrip("-"), service.minimal(r, seconds)


def ladder(bench: ModuleType, mode: Mode, target: str, _brokers: int) -> Rows:
    """Doubles the rate until the cluster is overloaded, then bisects twice above the highest that met the limit.

    A high p99 alone does not end the ladder: one pause of the machine or the JVM causes that at any rate."""
    service, best, overloaded = Service(bench, target, mode), 0, False

    def step(rate: int) -> Rows:
        nonlocal best, overloaded
        r = service.measure(rate, 6 * bench.SCALE)
        overloaded = r["p50"] > 2 * P99_LIMIT_MS or r["delivered_s"] < 0.98 * rate
        if r["p99"] < P99_LIMIT_MS and not overloaded:
            best = max(best, rate)
        yield str(rate), r

    for rate in LADDER:
        yield from step(rate)
        if overloaded and best < rate // 2:
            break
    for factor in (2 ** 0.5, 2 ** 0.25) if best else ():
        yield from step(int(round(best * factor, -2)))
    yield "", dict(sustained_records_s=best)


def steady(bench: ModuleType, partitions: int, target: str, _brokers: int) -> Rows:
    """A run that is long enough for the background flushes. Its cluster is not kept, since an idle one would flush during the next run."""
    service = Service(bench, target, Mode(STEADY_RATE, partitions=partitions))
    try:
        service.cluster.gen("rawproduce", topic="t", bytes=partitions * FLUSH_DUE_BYTES, size=1000, acks=-1)
        yield "", service.measure(STEADY_RATE, 240 * bench.SCALE)
    finally:
        bench.stop_kept_clusters()


def equal_work(bench: ModuleType, target: str, _brokers: int) -> Rows:
    """Every target gets the same batches one after the other, and replicates and serves each on its own."""
    def load(cluster: Any, steps: int) -> dict:
        return cluster.gen("steps", topic="steps", n=steps, size=1000, batch=RECORDS_PER_STEP * 1000)

    def prepare(cluster: Any) -> None:
        cluster.require_topic("steps", parts=3, rf=3)
        cluster.warm(partial(load, cluster, 1000 if target in bench.COMMANDS else 10000), most=240)

    cluster, steps = bench.kept_cluster(target, 3, "zookeeper.session.timeout.ms=18000", prepare), max(1, int(STEPS * bench.SCALE))
    cluster.make_room(steps * RECORDS_PER_STEP * 3300)
    yield "", cluster.measure(partial(load, cluster, steps))


def workloads(bench: ModuleType) -> dict[str, Callable[[str, int], Rows]]:
    return {**{name + suffix: partial(run, bench, mode) for name, mode in MODES.items() for suffix, run in (("", fixed_rate), ("-ladder", ladder))},
            **{f"steady-{partitions}": partial(steady, bench, partitions) for partitions in (100, 1000)}, "equal-work": partial(equal_work, bench)}
