#!/usr/bin/env python3
"""Prints how much of a running broker's CPU time is spent under each lock and in each single goroutine.

It takes a CPU profile, and looks up in the source which locks are held at each line of a sample's stack. So the broker must be
built from this checkout. Time off the CPU, such as a wait for the disk, does not count."""
import argparse
import gzip
import re
import sys
import urllib.request
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
ROWS = 15
LOCK_CALL = re.compile(r"\t+([\w.]+)\.(Lock|Unlock)\(\)")
# The locks of one partition, file, connection, request, session, client, fetcher or event loop. Every other lock counts as shared.
OWN_LOCKS = re.compile(r"commitlog\.(Log|leaderAppend|segment)\b|filecache\.Handle|pagecache\.Checked|segmentindex\."
                       r"|netserver\.(conn|exchange|corkedConn)\b|purgatory\.(Wait|List)\b|purgatory\.Purgatory w\.mu|api\.fetchSession\b"
                       r"|partition\.(Partition|Session|SessionRequest|subscribers|followerRounds)\b|accounting\.Client|fetcher\.loop"
                       r"|netloop\.(Socket|loop)\b")
# The goroutines of one connection or request, and the event loops, of which there is up to one for each core.
OWN_GOROUTINES = re.compile(r"netserver\.|netloop\.\(\*loop\)|partition\.\(\*(fetchWait|commitWaker)\)")
# What else is not spread over all cores, by a function that is on the stack meanwhile.
OTHERS = {"runtime.netpoll": "Go's network poller",
          "golang.org/x/sys/unix.EpollWait": "the event loops' epoll",
          "barnabas/internal/host/vfs.writeVector": "writes to a log directory (num.io.threads at once)",
          "barnabas/broker/partition.(*Partition).AppendFetched": "a follower's appends (concurrent in a large response)",
          "barnabas/broker/partition.(*commitWaker).wake": "responses that a follower's fetch completes"}


@dataclass(frozen=True)
class Frame:
    function: str
    file: str
    first_line: int
    line: int

    def name(self) -> str:
        return re.sub(r"\[.*\]", "", self.function).rpartition("/")[2]

    def source(self) -> Path:
        package = re.match(r"barnabas/([^.]+)", self.function)[1]
        return ROOT / self.file.removeprefix("barnabas/") if self.file.startswith("barnabas/") else ROOT / package / Path(self.file).name


def varint(data: bytes, at: int) -> tuple[int, int]:
    value = shift = 0
    while data[at] & 0x80:
        value, shift, at = value | (data[at] & 0x7f) << shift, shift + 7, at + 1
    return value | data[at] << shift, at + 1


def fields(message: bytes) -> dict[int, list]:
    """Decodes a Protobuf message of integers and byte strings, by field number."""
    found, at = defaultdict(list), 0
    while at < len(message):
        tag, at = varint(message, at)
        value, at = varint(message, at)
        if tag & 7 == 2:
            value, at = message[at:at + value], at + value
        found[tag >> 3].append(value)
    return found


def integers(repeated: list[int | bytes]) -> Iterator[int]:
    for item in repeated:
        if isinstance(item, int):
            yield item
            continue
        at = 0
        while at < len(item):
            value, at = varint(item, at)
            yield value


def stacks(profile: bytes) -> Iterator[tuple[list[Frame], int]]:
    """Yields each stack, innermost frame first, with its samples. The field numbers are those of pprof's profile.proto."""
    def frame(line: dict[int, list]) -> Frame:
        f = functions[line[1][0]]
        return Frame(strings[sum(f[2])], strings[sum(f[4])], sum(f[5]), sum(line[2]))  # a missing field is 0

    top = fields(gzip.decompress(profile))
    strings = [s.decode() for s in top[6]]
    functions = {f[1][0]: f for f in map(fields, top[5])}
    locations = {place[1][0]: [frame(fields(line)) for line in place[4]] for place in map(fields, top[4])}
    for sample in map(fields, top[2]):
        yield [f for place in integers(sample[1]) for f in locations[place]], next(integers(sample[2]))


@cache
def held_locks(frame: Frame) -> list[str]:
    """Reads back from the frame's line, skipping the blocks that do not enclose it. The calls of Lock and Unlock count as held."""
    if not frame.source().is_file():  # a generated wrapper
        return []
    last_calls, depth = {}, sys.maxsize
    for back, text in enumerate(reversed(frame.source().read_text().split("\n")[frame.first_line:frame.line])):
        if text and (indent := len(text) - len(text.lstrip("\t"))) <= depth:
            depth = indent
            if call := LOCK_CALL.match(text):
                last_calls.setdefault(call[1], call[2] if back else "Lock")
    owner = ".".join(re.sub(r"[(*)]", "", frame.name()).split(".")[:2])
    return [f"{owner} {lock}" for lock, call in last_calls.items() if call == "Lock"]


def serial_parts(stack: list[Frame]) -> set[str]:
    ours = [f for f in stack if f.function.startswith("barnabas/") and not f.name().startswith("netloop.(*Group).Run")]  # it wraps a fetcher
    parts = {"lock " + lock for f in ours for lock in held_locks(f) if not OWN_LOCKS.match(lock)}
    if ours and not OWN_GOROUTINES.match(ours[-1].name()):
        parts.add("goroutines " + ours[-1].name())
    return parts | {OTHERS[f.function] for f in stack if f.function in OTHERS}


class Shares:
    def __init__(self, profiles: list[bytes]) -> None:
        self.samples, self.parts = 0, Counter[str]()
        for profile in profiles:
            for stack, samples in stacks(profile):
                self.samples += samples
                self.parts.update(dict.fromkeys(serial_parts(stack), samples))

    def percent(self) -> dict[str, float]:
        return {part: round(100 * samples / self.samples, 2) for part, samples in self.parts.most_common(ROWS)}

    def table(self) -> str:
        warning = ["Too few samples to rely on: profile for longer, or under more load."] if self.samples < 500 else []
        rows = [f"{samples:7} {samples / self.samples:6.1%} {self.samples / samples:6.0f}  {part}" for part, samples in self.parts.most_common(ROWS)]
        return "\n".join([f"Of {self.samples:,} samples; CORES is how many busy cores would saturate one such lock or goroutine.",
                          "SAMPLES  SHARE  CORES  PART", *rows, *warning])


def take(address: str, seconds: int) -> bytes:
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with direct.open(f"http://{address}/debug/pprof/profile?seconds={seconds}", timeout=seconds + 60) as response:
            return response.read()
    except OSError as e:
        raise RuntimeError(f"cannot get a CPU profile from {address} (barnabas.pprof.listener): {e}") from e


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("address", help="the broker's barnabas.pprof.listener, as HOST:PORT")
    parser.add_argument("--seconds", type=int, default=30)
    args = parser.parse_args()
    try:
        print(Shares([take(args.address, args.seconds)]).table())
    except RuntimeError as e:
        sys.exit(str(e))


if __name__ == "__main__":
    main()
