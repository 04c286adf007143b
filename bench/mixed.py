"""Many clients at once over TLS: small compressed batches, groups that commit, transactions and a lagging reader."""
import json
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from types import ModuleType
from typing import Any

import serial
from service import P99_LIMIT_MS
from throughput import TLS

Rows = Iterator[tuple[str, dict]]
PRODUCERS, GROUPS, PARTITIONS, RECORD_BYTES = 200, 20, 6, 200
RATES = {1: 2500, 3: 500}  # records/s by the number of brokers; low, to leave Kafka idle time on two cores
SECONDS, WARM_SECONDS = 30, 20
PROFILE_PORTS = 20  # from a broker's plaintext port to its pprof listener
CONFIG = TLS + """inter.broker.listener.name=SSL
ssl.truststore.location=KEYS/trust.jks
ssl.truststore.password=sesame1
group.initial.rebalance.delay.ms=1000
zookeeper.session.timeout.ms=18000
"""


class Mixed:
    """A warm cluster with the workload's topics, which is kept for all rounds."""

    def __init__(self, bench: ModuleType, target: str, brokers: int, config: str = "") -> None:
        self.bench, self.seconds = bench, max(1, round(SECONDS * bench.SCALE))
        self.cluster: Any = bench.kept_cluster(target, brokers, CONFIG.replace("KEYS", bench.KEYS) + config, self.prepare)

    def prepare(self, c: Any) -> None:
        self.cluster = c
        for topic in ("transactions", *(f"live-{i}" for i in range(GROUPS))):
            c.gen("create", topic=topic, parts=PARTITIONS, rf=c.n, dur="60s")
        c.gen("create", topic="backlog", parts=1, rf=c.n, dur="60s")
        c.gen("rawproduce", topic="backlog", bytes=6_000_000 * (self.seconds + 5), size=1000, acks=-1)
        if c.target not in self.bench.COMMANDS:
            c.warm(*(partial(self.run, factor * RATES[c.n], WARM_SECONDS) for factor in (1, 3)), most=300)

    def run(self, rate: int, seconds: int, on_ready: Callable[[], None] = lambda: None) -> dict:
        """Measures from the moment when all clients are connected, so that handshakes and rebalances do not count."""
        def result() -> dict:
            if not (line := load.stdout.readline()):
                raise RuntimeError(f"loadgen mixed: {load.stderr.read().strip()[-400:]}")
            return {} if line == "READY\n" else json.loads(line)

        c = self.cluster
        self.bench.evict(f"{c.dir}/b*/data/backlog-0/*.log")
        self.bench.fault_in(seconds * (6_000_000 + rate * RECORD_BYTES * c.n))
        flags = dict(b=f"127.0.0.1:{c.base + self.bench.SECURE_PORTS}", n=PRODUCERS, groups=GROUPS, parts=PARTITIONS,
                     size=RECORD_BYTES, rate=rate, lead="1s", dur=f"{seconds}s")
        command = [self.bench.GEN, "mixed", "-tls", *(f"-{name}={value}" for name, value in flags.items())]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as load:
            try:
                result()
                on_ready()
                r = c.measure(result)
            finally:
                load.kill()
        used = r["broker_cores"] + r["other_cores"] + (r["client_cpu_s"] + r["zk_cpu_s"]) / seconds
        return r | dict(rate=rate, spare_cores=round(os.cpu_count() - used, 2))

    def profile(self, rate: int) -> tuple[dict, serial.Shares]:
        """Runs the load while every broker takes a CPU profile."""
        c, profiles = self.cluster, []
        addresses = [f"127.0.0.1:{c.base + PROFILE_PORTS + i}" for i in range(c.n)]
        with ThreadPoolExecutor(c.n) as pool:
            r = self.run(rate, self.seconds, lambda: profiles.extend(pool.submit(serial.take, a, self.seconds) for a in addresses))
        return r, serial.Shares([p.result() for p in profiles])


def fixed_rate(bench: ModuleType, brokers: int, target: str, _brokers: int) -> Rows:
    mixed = Mixed(bench, target, brokers)
    yield "", mixed.run(RATES[brokers], mixed.seconds)


def capacity(bench: ModuleType, brokers: int, target: str, _brokers: int) -> Rows:
    """Doubles the rate until the machine is overloaded, then profiles the brokers at the last rate before that."""
    if target != "barnabas":
        raise RuntimeError("capacity reads Barnabas's profiles: use --target barnabas")
    mixed, rate = Mixed(bench, target, brokers, "barnabas.pprof.listener=127.0.0.1:{profile_port}"), RATES[brokers]
    while True:
        r = mixed.run(2 * rate, max(1, mixed.seconds // 3))
        yield str(2 * rate), r
        if r["p50"] > P99_LIMIT_MS or r["sent_s"] < 0.98 * 2 * rate:
            break
        rate *= 2
    r, shares = mixed.profile(rate)
    print(f"\nAt {rate:,} records/s, the brokers took {r['cpu_us_per_op']} µs of CPU time for a record.\n{shares.table()}\n", file=sys.stderr)
    yield "", r | dict(records_s=r["sent_s"], serial_percent=shares.percent())


def workloads(bench: ModuleType) -> dict[str, Callable[[str, int], Rows]]:
    return {f"{name}-{n}": partial(run, bench, n) for name, run in (("mixed", fixed_rate), ("capacity", capacity)) for n in RATES}
