#!/usr/bin/env python3
"""delayed.py ROUND_TRIP_MS COMMAND...: runs bench.py's workloads of one plaintext broker over a link with delay.

Use it under bench/unpaced, which makes the network namespace. The broker advertises an address behind a TUN device,
which returns each packet later, with its addresses swapped. Unlike with a proxy, TCP sees the delay. It needs no netem."""
import collections
import fcntl
import os
import select
import struct
import subprocess
import sys
import threading
import time

NEAR, FAR = "10.9.0.1", "10.9.0.2"
DEVICE = "delayed"
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000


def open_link(mtu: int = 9000) -> int:
    tun = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tun, TUNSETIFF, struct.pack("16sH", DEVICE.encode(), IFF_TUN | IFF_NO_PI))
    for command in (f"addr add {NEAR}/32 dev {DEVICE}", f"link set {DEVICE} up mtu {mtu} txqueuelen 10000",
                    f"route add {FAR} dev {DEVICE} congctl cubic"):
        subprocess.run(["ip", *command.split()], check=True)
    return tun


def reflect(tun: int, delay: float) -> None:
    """Swapping the two addresses changes neither IP's checksum nor TCP's."""
    waiting: collections.deque[tuple[float, bytes]] = collections.deque()
    while True:
        timeout = max(0, waiting[0][0] - time.monotonic()) if waiting else None
        if select.select([tun], [], [], timeout)[0]:
            packet = os.read(tun, 1 << 16)
            if packet[0] >> 4 == 4:
                waiting.append((time.monotonic() + delay, packet[:12] + packet[16:20] + packet[12:16] + packet[20:]))
        while waiting and waiting[0][0] <= time.monotonic():
            os.write(tun, waiting.popleft()[1])


def main() -> int:
    if len(sys.argv) < 3 or not sys.argv[1].isdigit():
        sys.exit(__doc__)
    if subprocess.run(["ip", "route", "show"], capture_output=True, check=True).stdout:
        sys.exit("this network namespace has routes: run it under bench/unpaced")
    threading.Thread(target=reflect, args=(open_link(), int(sys.argv[1]) / 2000), daemon=True).start()
    extra = [os.environ.get("BENCH_EXTRA", ""), "listeners=PLAINTEXT://:{port}", "advertised.listeners=PLAINTEXT://" + FAR + ":{port}"]
    return subprocess.run(sys.argv[2:], env=os.environ | {"BENCH_EXTRA": ";".join(filter(None, extra))}).returncode


if __name__ == "__main__":
    sys.exit(main())
