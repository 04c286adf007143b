"""The workloads of mirroring between two clusters of Barnabas: mirror-lz4, mirror-zstd, mirror-link and mirror-idle."""
import bisect, glob, json, os, shlex, signal, socket, statistics, struct, subprocess, sys, time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from types import ModuleType
from typing import Any

from tiered import wait_for

Rows = Iterator[tuple[str, dict]]
CONNECT_LIB = os.environ.get("KAFKA_CONNECT_LIB", os.environ.get("TMPDIR", "/tmp") + "/kafka-jars/ecosystem-3.9.1/lib")
PARTITIONS, PASSES = 12, 3
ORDER_BYTES, ORDERS_PER_BATCH = 600, 100  # as in loadgen/mirror.go
ROUND_TRIP_MS, LINK_MB_S = 50, 50
LIMIT = "200s"  # for any one step
# Tuned for throughput. It does less than a mirror, since it translates no offsets. The timeouts outlast a SIGSTOP.
# With checkpoints off, it logs one error for that connector at its start.
MIRROR_MAKER = """clusters=source,destination
source.bootstrap.servers=127.0.0.1:{source}
destination.bootstrap.servers=127.0.0.1:{destination}
source->destination.enabled=true
source->destination.topics=mm2
source->destination.emit.offset-syncs.enabled=false
tasks.max={tasks}
emit.heartbeats.enabled=false
emit.checkpoints.enabled=false
sync.topic.acls.enabled=false
replication.factor=1
heartbeats.topic.replication.factor=1
source.consumer.max.poll.records=5000
source.consumer.receive.buffer.bytes=-1
source.consumer.request.timeout.ms=300000
destination.producer.compression.type={codec}
destination.producer.batch.size=262144
destination.producer.linger.ms=20
destination.producer.enable.idempotence=true
destination.producer.max.in.flight.requests.per.connection=5
destination.producer.buffer.memory=134217728
destination.producer.max.request.size=4194304
destination.producer.send.buffer.bytes=-1
destination.session.timeout.ms=300000
destination.rebalance.timeout.ms=300000
plugin.discovery=service_load
destination.plugin.discovery=service_load
destination.config.storage.replication.factor=1
destination.offset.storage.replication.factor=1
destination.status.storage.replication.factor=1
"""
# The source gives the proxy's address to the clients that came through the proxy.
FAR_LISTENER = """listeners=PLAINTEXT://127.0.0.1:{{port}},FAR://127.0.0.1:{{secure_port}}
advertised.listeners=PLAINTEXT://127.0.0.1:{{port}},FAR://127.0.0.1:{proxy}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,FAR:PLAINTEXT
"""


@dataclass
class Sites:
    """Two clusters, and the mirror of the destination."""
    bench: ModuleType
    source: Any
    destination: Any

    def command(self, *args: str) -> str:
        program = shlex.split(self.bench.COMMANDS[self.destination.target])[0]
        p = subprocess.run([program, "mirror", *args, "--bootstrap-server", f"127.0.0.1:{self.destination.base}"], capture_output=True, text=True, timeout=300)
        if p.returncode:
            raise RuntimeError(f"mirror {args[0]}: {(p.stdout + p.stderr).strip()[-400:]}")
        return p.stdout

    def create_mirror(self, topics: str, partitions: int, port: int) -> None:
        path = self.destination.dir + "/mirror.yaml"
        with open(path, "w") as f:
            f.write(f"name: bench\nsource:\n  bootstrap-server: 127.0.0.1:{port}\ntopics: ['{topics}']\n")
        self.command("create", path)
        wait_for("the mirror has no lag", lambda: self.is_current(partitions))

    def is_current(self, partitions: int) -> bool:
        try:
            status = json.loads(self.command("status", "bench", "--output", "json"))["mirrors"][0]
        except RuntimeError:  # the command fails while a lag is unknown
            return False
        return (status["following_partitions"], status["lag"]) == (partitions, 0)

    def watch_end(self, port: int, topic: str, records: int) -> list[list[float]]:
        """Waits until a broker has that many records. Returns the times at which their number changed, each with the new number."""
        return self.source.gen("watch-end", port=port, topic=topic, parts=PARTITIONS, records=records, dur=LIMIT)["changes"]

    def check_copy(self, port: int, topic: str, written: dict, codec: str) -> None:
        if self.source.gen("checksum", port=port, topic=topic, records=written["records"], codec=codec, dur=LIMIT)["checksums"] != written["checksums"]:
            raise RuntimeError(f"the records of {topic} on port {port} differ from those that were written")


@contextmanager
def two_sites(bench: ModuleType, target: str, source_brokers: int = 1, source_config: str = "") -> Iterator[Sites]:
    with ExitStack() as stack:
        clusters = []
        for slot, (brokers, config) in enumerate(((source_brokers, source_config), (1, ""))):
            clusters.append(bench.Cluster(target, brokers, config, slot=slot).up())
            stack.callback(clusters[-1].down)
        yield Sites(bench, *clusters)


@contextmanager
def running(cluster: Any, name: str, command: list[str]) -> Iterator[subprocess.Popen]:
    process = cluster.spawn(command, name)
    try:
        yield process
    finally:
        process.kill()
        process.wait()


def records_in(size: int) -> int:
    """The number of loadgen's orders that have about size bytes, in whole batches for each partition."""
    return (size // (ORDER_BYTES * ORDERS_PER_BATCH * PARTITIONS) + 1) * ORDERS_PER_BATCH * PARTITIONS


def succeeds(step: Callable[[], object]) -> bool:
    try:
        step()
        return True
    except (RuntimeError, OSError):
        return False


class Copier:
    """One way to copy a backlog. topic is at the source, and copy on the broker at port. pids are the processes whose CPU time counts."""
    topic: str
    copy: str
    port: int
    pids: dict[str, int]

    def __init__(self, sites: Sites, codec: str) -> None:
        self.sites, self.codec, self.records = sites, codec, 0

    def hold(self) -> None:
        """Lets a backlog build up."""
        raise NotImplementedError

    def release(self) -> None:
        raise NotImplementedError

    def make_readable(self) -> None:
        """Lets consumers read the copy."""

    def create_topic(self) -> None:
        self.sites.source.gen("create", topic=self.topic, parts=PARTITIONS, assign="0", dur=LIMIT)

    def write_backlog(self, size: int) -> dict:
        self.hold()
        written = self.sites.source.gen("orders", topic=self.topic, records=records_in(size), codec=self.codec)
        self.records += written["records"]
        return written

    def copy_backlog(self) -> list[list[float]]:
        with ThreadPoolExecutor(1) as pool:
            changes = pool.submit(self.sites.watch_end, self.port, self.copy, self.records)
            self.release()
            return changes.result()

    def warm(self) -> None:
        self.write_backlog(self.sites.bench.gb(0.25))
        self.copy_backlog()

    def measure(self) -> dict:
        bench = self.sites.bench
        written = self.write_backlog(bench.gb(2))
        os.sync()
        bench.fault_in(int(written["wire_gb"] * 1e9))

        def used() -> dict[str, float]:
            return {f"{name}_cpu_s": bench.cpu(pid) for name, pid in self.pids.items()}
        jit, before, machine, began = sum(map(bench.jit, self.pids.values())), used(), bench.machine_cpu(), time.time()
        changes = self.copy_backlog()
        cpu = {name: round(s - before[name], 2) for name, s in used().items()}
        other_cores = (bench.machine_cpu() - machine - sum(cpu.values())) / (time.time() - began)
        jit = sum(map(bench.jit, self.pids.values())) - jit
        self.make_readable()
        self.sites.check_copy(self.port, self.copy, written, self.codec)
        for cluster in (self.sites.source, self.sites.destination):
            bench.evict(cluster.dir + "/b*/data/*/*.log")
        seconds = changes[-1][0] - began
        first = next(at for at, records in changes if records > self.records - written["records"])
        return cpu | dict(gb=written["gb"], wire_gb=written["wire_gb"], start_s=round(first - began, 3), seconds=round(seconds, 3),
                          records_s=round(written["records"] / seconds), mb_s=round(written["gb"] * 1000 / seconds, 1), wire_mb_s=round(written["wire_gb"] * 1000 / seconds, 1),
                          cpu_s_per_gb=round(sum(cpu.values()) / written["gb"], 3), jit_cpu_s=round(max(0, jit), 2), other_cores=round(other_cores, 3))


class Mirror(Copier):
    def __init__(self, sites: Sites, codec: str) -> None:
        super().__init__(sites, codec)
        self.topic, self.copy, self.port = "mirrored", "mirrored", sites.destination.base
        self.pids = dict(source=sites.source.procs[0].pid, destination=sites.destination.procs[0].pid)
        self.create_topic()
        sites.create_mirror(self.topic, PARTITIONS, sites.source.base)

    def hold(self) -> None:
        self.sites.command("pause", "bench")

    def release(self) -> None:
        self.sites.command("resume", "bench")


class Follower(Copier):
    """The source's second broker gets a replica of a new topic."""

    def __init__(self, sites: Sites, codec: str) -> None:
        super().__init__(sites, codec)
        self.port, self.topics = sites.source.base + 1, 0
        self.pids = dict(source=sites.source.procs[0].pid, destination=sites.source.procs[1].pid)

    def hold(self) -> None:
        self.topics, self.records = self.topics + 1, 0
        self.topic = self.copy = f"reassigned-{self.topics}"
        self.create_topic()

    def release(self) -> None:
        self.sites.source.gen("reassign", topic=self.topic, parts=PARTITIONS, assign="0,1", dur=LIMIT)

    def make_readable(self) -> None:
        self.sites.source.gen("reassign", topic=self.topic, parts=PARTITIONS, assign="1", dur=LIMIT)


class MirrorMaker(Copier):
    """One process with a task for each core. It keeps its tasks and compiled code, since a signal stops it while a backlog builds up."""

    def __init__(self, sites: Sites, codec: str, stack: ExitStack) -> None:
        super().__init__(sites, codec)
        self.topic, self.copy, self.port = "mm2", "source.mm2", sites.destination.base
        self.create_topic()
        home = sites.source.dir
        with open(home + "/mm2.properties", "w") as f:
            f.write(MIRROR_MAKER.format(source=sites.source.base, destination=self.port, tasks=min(os.cpu_count(), PARTITIONS), codec=codec))
        self.process = stack.enter_context(running(sites.source, "mm2", [
            "java", "-Xms2G", "-Xmx2G", "-XX:+UseParallelGC", "-XX:+AlwaysPreTouch", f"-Djava.io.tmpdir={home}", f"-Dlog4j.configuration=file:{home}/log4j.properties",
            f"-Dbench.log={home}/mm2.log", "-cp", CONNECT_LIB + "/*", "org.apache.kafka.connect.mirror.MirrorMaker", home + "/mm2.properties", "--clusters", "destination"]))
        self.pids = dict(source=sites.source.procs[0].pid, destination=sites.destination.procs[0].pid, mm2=self.process.pid)
        self.records = sites.source.gen("orders", topic=self.topic, records=records_in(1), codec=codec)["records"]
        sites.watch_end(self.port, self.copy, self.records)

    def hold(self) -> None:
        self.process.send_signal(signal.SIGSTOP)

    def release(self) -> None:
        self.process.send_signal(signal.SIGCONT)

    def warm(self) -> None:
        """Copies until the just-in-time compilers are quiet."""
        bench = self.sites.bench
        end = time.time() + 45 * bench.SCALE
        while True:
            jit, cpu = bench.jit(self.process.pid), bench.cpu(self.process.pid)
            super().warm()
            if bench.jit(self.process.pid) - jit < 0.03 * (bench.cpu(self.process.pid) - cpu) or time.time() > end:
                return


def backlog(bench: ModuleType, target: str, codec: str) -> Rows:
    """The same backlog is copied by a mirror, by MirrorMaker 2 and by a follower, in turn."""
    if not glob.glob(CONNECT_LIB + "/connect-mirror-*.jar"):
        raise RuntimeError(f"{CONNECT_LIB} has no connect-mirror jar: set KAFKA_CONNECT_LIB")
    with two_sites(bench, target, source_brokers=2) as sites, ExitStack() as stack:
        copiers = dict(mirror=Mirror(sites, codec), mm2=MirrorMaker(sites, codec, stack), follower=Follower(sites, codec))
        for copier in copiers.values():
            copier.warm()
        for _ in range(PASSES):
            results = {}
            for name, copier in copiers.items():
                results[name] = copier.measure()
                yield name, results[name]
            for other in ("mm2", "follower"):
                yield f"mirror-to-{other}", {ratio: round(results["mirror"][key] / results[other][key], 3)
                                             for ratio, key in (("rate_ratio", "mb_s"), ("cpu_ratio", "cpu_s_per_gb"))}


def round_trip_ms(port: int) -> float:
    """Times an ApiVersions request."""
    with socket.create_connection(("127.0.0.1", port), 10) as s:
        began = time.time()
        s.sendall(struct.pack(">ihhih", 10, 18, 0, 1, -1))
        if not s.recv(1):
            raise RuntimeError(f"no response on port {port}")
        return (time.time() - began) * 1000


def lags_ms(source: list[list[float]], copy: list[list[float]]) -> list[float]:
    """For each of the source's sizes, the time until the copy had that size."""
    sizes = [size for _, size in copy]
    return [(copy[bisect.bisect_left(sizes, size)][0] - at) * 1000 for at, size in source if size]


def link(bench: ModuleType, target: str) -> Rows:
    """Live traffic, mirrored through a proxy that delays it."""
    port = bench.BASE + 60
    proxy_command = [bench.GEN, "delay", "-listen", f"127.0.0.1:{port}", "-b", f"127.0.0.1:{bench.BASE + bench.SECURE_PORTS}", "-round-trip", f"{ROUND_TRIP_MS}ms"]
    with two_sites(bench, target, source_config=FAR_LISTENER.format(proxy=port)) as sites, running(sites.source, "proxy", proxy_command) as proxy:
        source, destination = sites.source, sites.destination
        wait_for("the proxy forwards", lambda: succeeds(partial(round_trip_ms, port)), 20)
        round_trip = statistics.median(round_trip_ms(port) for _ in range(5))
        source.gen("create", topic="t", parts=PARTITIONS, rf=1, dur=LIMIT)
        sites.create_mirror("t", PARTITIONS, port)
        size = bench.gb(30 * LINK_MB_S / 1000)
        records = records_in(size)
        bench.fault_in(2 * size)
        with ThreadPoolExecutor(2) as pool:
            ends = [pool.submit(sites.watch_end, c.base, "t", records) for c in (source, destination)]
            written = destination.measure(lambda: source.gen("orders", "-byte-rate", LINK_MB_S * 1e6, topic="t", records=records))
            lags = lags_ms(*(end.result() for end in ends))
        sites.check_copy(destination.base, "t", written, "none")
        mb_s = written["wire_gb"] * 1000 / written["seconds"]
        if mb_s < 0.97 * LINK_MB_S:
            raise RuntimeError(f"the source took only {mb_s:.1f} MB/s")
        if bench.field(proxy.pid, "io", "wchar") < written["wire_gb"] * 1e9:
            raise RuntimeError("the records did not all pass the proxy")
        thirds = [round(statistics.median(lags[i * len(lags) // 3:(i + 1) * len(lags) // 3]), 1) for i in range(3)]
        yield "", dict(round_trip_ms=round(round_trip, 1), mb_s=round(mb_s, 1), seconds=round(written["seconds"], 1), lag_ms_by_third=thirds,
                       lag_growth_ms=round(thirds[2] - thirds[0], 1), p50=round(statistics.median(lags), 1), p99=round(statistics.quantiles(lags, n=100, method="inclusive")[98], 1),
                       max_ms=round(max(lags), 1), broker_cores=written["broker_cores"])


def has_epoch(folder: str) -> bool:
    path = folder + "/leader-epoch-checkpoint"
    return os.path.exists(path) and os.path.getsize(path) > len("0\n0\n")


def idle(bench: ModuleType, target: str) -> Rows:
    """Many mirrored partitions with one record each: a minute without traffic, and then their failover."""
    topics = dict(topic="t", n=max(1, int(200 * bench.SCALE)), parts=50, dur=LIMIT)
    with two_sites(bench, target) as sites:
        source, destination = sites.source, sites.destination
        source.gen("create-topics", rf=1, **topics)
        partitions = source.gen("write-each", **topics)["records"]
        began = time.time()
        sites.create_mirror("t-.*", partitions, source.base)
        yield "create", dict(partitions=partitions, ready_s=round(time.time() - began, 2))
        # Each new log writes its first leader epoch once, some seconds after its first record.
        for folder in glob.glob(source.dir + "/b0/data/t-*") + glob.glob(destination.dir + "/b0/data/t-*"):
            wait_for(f"{folder} has its leader epoch", partial(has_epoch, folder))
        before = source.totals()
        r = destination.measure(lambda: time.sleep(60 * bench.SCALE) or {})  # a minute has every checkpoint
        after = source.totals()
        if not sites.is_current(partitions):
            raise RuntimeError("the idle mirror no longer follows all partitions")
        yield "idle", r | dict(partitions=partitions, idle_cores=r["broker_cores"], source_cores=round((after["cpu"] - before["cpu"]) / (after["t"] - before["t"]), 3))
        source.kill(0, signal.SIGKILL)

        def fail_over() -> dict:
            began = time.time()
            sites.command("failover", "bench", "--yes")
            returned = time.time()
            destination.gen("write-each", **topics)
            return dict(partitions=partitions, failover_s=round(returned - began, 2), written_s=round(time.time() - began, 2))
        r = destination.measure(fail_over)
        destination.gen("read-each", **topics)
        yield "failover", r


def workloads(bench: ModuleType) -> dict[str, Callable[[str, int], Rows]]:
    def run(workload: Callable[[ModuleType, str], Rows], target: str, _brokers: int) -> Rows:
        if target in bench.COMMANDS:
            yield from workload(bench, target)
        else:
            print(f"# {target} has no mirrors", file=sys.stderr)
    named = {f"mirror-{codec}": partial(backlog, codec=codec) for codec in ("lz4", "zstd")} | {"mirror-link": link, "mirror-idle": idle}
    return {name: partial(run, workload) for name, workload in named.items()}
