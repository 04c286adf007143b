"""The workloads large-N: what an operator does to a cluster of N partitions on three brokers, at replication factor 2."""
import os, re, resource, shlex, signal, subprocess, sys, time
from collections.abc import Callable, Iterator
from types import ModuleType
from typing import Any

Rows = Iterator[tuple[str, dict]]
TOPIC_SIZE = int(os.environ.get("BENCH_TOPIC_PARTITIONS", "50"))
FACTOR = 2
LIMIT = 1800  # seconds, for any one step
# A rebalance in the middle of a step would be counted as part of it.
CONFIG = "auto.leader.rebalance.enable=false"


def workloads(bench: ModuleType, requested: list[str]) -> dict[str, Callable[[str, int], Rows]]:
    """The standard sizes, and any other that was requested. bench is the running bench.py."""
    sizes = [10, 20000, 200000, *(int(m[1]) for name in requested if (m := re.fullmatch(r"large-([1-9]\d*)", name)))]
    return {f"large-{n}": lambda target, _, n=n: run(bench, target, n) for n in sizes}


def run(bench: ModuleType, target: str, partitions: int) -> Rows:
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    if target not in bench.COMMANDS and partitions * FACTOR / 3 > files:
        print(f"# large-{partitions} does not fit {target}: it keeps a file open per replica, and the limit is {files}", file=sys.stderr)
        return
    cluster = bench.Cluster(target, 3, CONFIG).up()
    try:
        yield from Steps(bench, cluster, partitions).all()
    finally:
        cluster.down()


class Steps:
    def __init__(self, bench: ModuleType, cluster: Any, partitions: int) -> None:
        self.bench, self.c = bench, cluster
        size = min(TOPIC_SIZE, partitions)
        self.topics = dict(topic="t", n=partitions // size, parts=size, rf=FACTOR)
        self.partitions = partitions // size * size

    def all(self) -> Rows:
        c = self.c
        self.gen("create", topic="hot", parts=6, rf=FACTOR)
        us = self.bench.cost_of_a_file()
        yield "create", self.measure(lambda: self.gen("create-topics", **self.topics)) | dict(us_per_new_file_before=us)
        load = lambda: c.gen("e2e", topic="hot", size=100, acks=-1, rate=500, dur="10s")
        c.warm(load, most=40)
        yield "e2e", self.measure(load)
        yield "create-one", self.measure(lambda: self.gen("create-topics", "-per-request", 1, topic="one", n=100, parts=1, rf=FACTOR) | dict(ops=100))
        c.warm(self.metadata, most=20)
        yield "metadata", self.measure(self.metadata)
        if c.zk:
            for k in range(3 if c.target == "kafka" else 1):  # the first two warm a JVM's code
                r = self.measure(lambda: self.failover(f"after-failover-{k}"))
            yield "failover", r
        # KRaft's controller is in broker 0, whatever Metadata says.
        controller = self.gen("meta", "-brokers", 3)["controller"] if c.zk else 0
        first, second = (b for b in range(3) if b != controller)
        yield "shutdown", self.measure(lambda: self.stop(first, signal.SIGTERM, controller))
        yield "restart", self.measure(lambda: self.restart(first, controller))
        yield "kill9", self.measure(lambda: self.stop(second, signal.SIGKILL, controller))
        yield "restart-kill9", self.measure(lambda: self.restart(second, controller))
        # Last, since a tool's failure ends the workload.
        yield "describe", self.measure(self.describe)
        if c.target in self.bench.COMMANDS:
            yield "health", self.measure(lambda: self.tool([self.binary(), "health"])[0])

    def gen(self, command: str, *args: object, **flags: object) -> dict:
        return self.c.gen(command, *args, dur=f"{LIMIT}s", limit=LIMIT + 60, **flags)

    def measure(self, step: Callable[[], dict]) -> dict:
        time.sleep(2)
        return self.c.measure(step)

    def metadata(self) -> dict:
        r = self.gen("full-metadata", n=11)
        if r["partitions"] < self.partitions:
            raise RuntimeError(f"the Metadata response has {r['partitions']} of {self.partitions} partitions")
        return r

    def binary(self) -> str:
        return shlex.split(self.bench.COMMANDS[self.c.target])[0]

    def tool(self, command: list[str]) -> tuple[dict, str]:
        before, t0 = resource.getrusage(resource.RUSAGE_CHILDREN), time.time()
        p = subprocess.run([*command, "--bootstrap-server", f"127.0.0.1:{self.bench.BASE}"], capture_output=True, text=True, timeout=LIMIT)
        seconds, after = time.time() - t0, resource.getrusage(resource.RUSAGE_CHILDREN)
        if p.returncode:
            raise RuntimeError(f"{shlex.join(command[-2:])} exited with {p.returncode}: {(p.stdout + p.stderr).strip()[-400:]}")
        return dict(seconds=seconds, client_cpu_s=round(after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime, 2)), p.stdout

    def describe(self) -> dict:
        """Each target is described by its own tool."""
        if self.c.target in self.bench.COMMANDS:
            command = [self.binary(), "kafka-topics"]
        else:
            command = ["java", "-cp", (self.bench.LIB if self.c.zk else self.bench.LIB4) + "/*", "org.apache.kafka.tools.TopicCommand"]
        r, text = self.tool([*command, "--describe"])
        if (shown := text.count("\tPartition: ")) < self.partitions:
            raise RuntimeError(f"kafka-topics described {shown} of {self.partitions} partitions")
        return r

    def failover(self, topic: str) -> dict:
        r = self.gen("depose", topic=topic, zk=f"127.0.0.1:{self.bench.ZK}")
        # Brokers handle the controller's requests in order: one that knows the topic has handled the failover's.
        self.gen("meta", topic=topic, parts=1)
        return r

    def stop(self, broker: int, sig: signal.Signals, witness: int) -> dict:
        """Until the process has ended, and the other brokers know it to be in no ISR."""
        p, t0 = self.c.procs[broker], time.time()
        used = self.bench.cpu(p.pid)
        self.c.gone["wrote"] += self.bench.field(p.pid, "io", "write_bytes")
        p.send_signal(sig)
        while p.poll() is None:
            used = max(used, self.bench.cpu(p.pid))
            if time.time() > t0 + LIMIT:
                raise RuntimeError(f"broker {broker} has not stopped after {LIMIT} s")
            time.sleep(0.01)
        stopped = time.time() - t0
        self.c.gone["cpu"] += used
        self.gen("await-topics", absent=broker, port=self.bench.BASE + witness, **self.topics)
        return dict(seconds=time.time() - t0, stop_s=stopped)

    def restart(self, broker: int, witness: int) -> dict:
        """Until every broker knows every ISR to be complete."""
        t0 = time.time()
        self.c.start(broker)
        self.gen("await-topics", port=self.bench.BASE + witness, **self.topics)
        return dict(seconds=time.time() - t0)
