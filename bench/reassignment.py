"""The workloads reassign-N: what a plan for the N empty partitions of one topic costs the controller, and how long it delays an election."""
import re, signal, time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from types import ModuleType
from typing import Any

Rows = Iterator[tuple[str, dict]]
BROKERS = 4
LIMIT = 7200  # seconds, for any one step
KILL_AFTER = 0.3  # seconds from starting the client that sends the plan
SETTLE = 2  # seconds for the controller's last writes, which no Metadata response shows
# A rebalance in the middle of a step would be counted as part of it.
CONFIG = "auto.leader.rebalance.enable=false"


def workloads(bench: ModuleType, requested: list[str]) -> dict[str, Callable[[str, int], Rows]]:
    """The standard size, and any other that was requested. bench is the running bench.py."""
    sizes = [1000, *(int(m[1]) for name in requested if (m := re.fullmatch(r"reassign-([1-9]\d*)", name)))]
    return {f"reassign-{n}": lambda target, _, n=n: run(bench, target, n) for n in sizes}


def run(bench: ModuleType, target: str, partitions: int) -> Rows:
    cluster = bench.Cluster(target, BROKERS, CONFIG).up()
    try:
        yield from Steps(bench, cluster, partitions).all()
    finally:
        cluster.down()


class Steps:
    """The controller's broker has no replica, so its CPU time is that of the controller."""

    def __init__(self, bench: ModuleType, cluster: Any, partitions: int) -> None:
        self.bench = bench
        self.c = cluster
        self.partitions = partitions
        self.controller = self.gen("meta", brokers=BROKERS)["controller"]
        self.source, self.destination, self.victim = (b for b in range(BROKERS) if b != self.controller)

    def all(self) -> Rows:
        self.gen("create", topic="wide", parts=self.partitions, assign=self.source)
        self.create_led_by_victim("idle")
        idle = self.c.measure(lambda: self.replace_leader("idle"))
        yield "idle-kill9", idle
        self.c.start(self.victim)
        self.gen("meta", brokers=BROKERS, topic="idle", parts=1, rf=2)
        self.create_led_by_victim("busy")
        busy = self.c.measure(self.reassign_and_kill)
        yield "kill9", busy | dict(delay_s=busy["failover_s"] - idle["failover_s"])
        # The way back is the one that counts, since the first plan has warmed a JVM's code.
        yield "plan", self.c.measure(lambda: self.cost_of(lambda: self.reassign(self.source)))

    def gen(self, command: str, **flags: object) -> dict:
        return self.c.gen(command, dur=f"{LIMIT}s", limit=LIMIT + 60, **flags)

    def create_led_by_victim(self, topic: str) -> None:
        """The next leader is the broker that has the most to do for the plan."""
        self.gen("create", topic=topic, parts=1, assign=f"{self.victim},{self.destination}")
        time.sleep(SETTLE)

    def replace_leader(self, topic: str) -> dict:
        began = time.time()
        self.c.kill(self.victim, signal.SIGKILL)
        r = self.gen("await-leader", topic=topic, port=self.c.base + self.destination)
        return r | dict(failover_s=time.time() - began)

    def reassign(self, to: int) -> dict:
        r = self.gen("reassign", topic="wide", parts=self.partitions, assign=to, port=self.c.base + to)
        time.sleep(SETTLE)
        return r

    def reassign_and_kill(self) -> dict:
        with ThreadPoolExecutor() as pool:
            plan = pool.submit(self.reassign, self.destination)
            time.sleep(KILL_AFTER)
            replaced = self.replace_leader("busy")
            return replaced | plan.result()

    def cost_of(self, step: Callable[[], dict]) -> dict:
        cpu, received = self.counters()
        r = step()
        cpu_after, received_after = self.counters()
        if self.gen("meta", port=self.c.base + self.source)["controller"] != self.controller:
            raise RuntimeError("another broker has become the controller")
        return r | dict(controller_cpu_s=round(cpu_after - cpu, 2), to_zk_mb=round((received_after - received) / 1e6, 3))

    def counters(self) -> tuple[float, int]:
        """The controller's CPU seconds, and the bytes that ZooKeeper has read, which come from its clients."""
        return self.bench.cpu(self.c.procs[self.controller].pid), self.bench.field(self.c.zk.pid, "io", "rchar")
