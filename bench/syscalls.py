"""Counts the brokers' system calls with perf. A noisy host changes that count less than their CPU time."""
import subprocess
from collections.abc import Callable


def counted(load: Callable[[], dict], running: Callable[[], list[int]]) -> dict:
    """Adds the count to the load's result, unless a broker started or stopped meanwhile."""
    pids = running()
    if not pids:
        return load()
    # perf counts while its command runs: from the echo until the input is closed.
    command = ["perf", "stat", "-x,", "-e", "raw_syscalls:sys_enter", "-p", ",".join(map(str, pids)), "--", "sh", "-c", "echo; cat"]
    try:
        perf = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    except OSError as e:
        raise RuntimeError(f"BENCH_SYSCALLS needs perf: {e}") from e
    with perf:
        perf.stdout.readline()
        result = load()
        report = perf.communicate()[1].strip()
    if running() != pids:
        return result
    count = report.rpartition("\n")[2].partition(",")[0]
    if not count.isdigit():
        raise RuntimeError(f"perf cannot count system calls: {report[:400]}")
    if result.get("ops"):
        return result | dict(syscalls_per_op=round(int(count) / result["ops"], 3))
    return result | dict(syscalls=int(count))
