"""The workload consumer-protocol: one large group of the consumer rebalance protocol (KIP-848)."""
import json, subprocess, sys
from collections.abc import Callable, Iterator
from typing import Any

Rows = Iterator[tuple[str, dict]]
TOPICS = 10  # KRaft limits the partitions of one CreateTopics request
HEARTBEAT = "group.consumer.heartbeat.interval.ms=2000\ngroup.consumer.min.heartbeat.interval.ms=2000"
ENABLE = "\ngroup.coordinator.rebalance.protocols=classic,consumer"


def step(members: subprocess.Popen) -> dict:
    """Lets loadgen take its next step, and returns the result."""
    print(file=members.stdin, flush=True)
    line = members.stdout.readline()
    if not line:
        raise RuntimeError(f"loadgen members: {members.stderr.read().strip()[-400:]}")
    return json.loads(line)


def workload(cluster: Callable[..., Any], command: list[str], scale: float) -> Callable[[str, int], Rows]:
    def run(target: str, _brokers: int) -> Rows:
        if target == "kafka":
            print("# consumer-protocol does not apply to kafka; use --peers kafka4", file=sys.stderr)
            return
        size = max(10, int(1000 * scale))  # members, and partitions per topic
        topics = [f"t{i}" for i in range(TOPICS)]
        c = cluster(target, 1, HEARTBEAT + ("" if target == "kafka4" else ENABLE)).up()
        try:
            for t in topics:
                c.gen("create", "-probe", topic=t, parts=size, rf=1, dur="180s")
            args = ["-topic", ",".join(topics), "-parts", str(size), "-dur", "120s"]
            c.warm(lambda: c.gen("members", *args, "-warm", n=size), most=12)
            pipes = dict(stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
            with subprocess.Popen([*command, *args, "-n", str(size)], text=True, **pipes) as members:
                try:
                    step(members)  # connect
                    for row in ("all-join", "one-joins"):
                        yield row, c.measure(lambda: step(members))
                    step(members)  # leave
                finally:
                    members.kill()
            c.gen("create", "-probe", topic="warm", parts=6, rf=1, dur="60s")
            c.warm(lambda: c.gen("e2e", topic="warm", size=8, rate=5000, dur="3s"), most=12)
            yield "consuming", c.measure(lambda: c.gen("pause", *args, n=10, rate=500))
        finally:
            c.down()
    return run
