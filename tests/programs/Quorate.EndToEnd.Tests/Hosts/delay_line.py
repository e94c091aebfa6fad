"""Creates two TAP devices, and passes each frame from one to the other after a delay. Not every kernel has netem.

usage: delay_line.py DEVICE DEVICE MILLISECONDS
"""
import collections
import contextlib
import fcntl
import os
import select
import struct
import sys
import time

TUNSETIFF = 0x400454CA
TAP_WITHOUT_HEADER = 0x1002


def create(name: str) -> int:
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH", name.encode(), TAP_WITHOUT_HEADER))
    return device


near, far = create(sys.argv[1]), create(sys.argv[2])
delay = float(sys.argv[3]) / 1000
frames: collections.deque[tuple[float, int, bytes]] = collections.deque()
print("ready", flush=True)
while True:
    timeout = max(0, frames[0][0] - time.monotonic()) if frames else None
    for source in select.select([near, far], [], [], timeout)[0]:
        frames.append((time.monotonic() + delay, far if source == near else near, os.read(source, 1 << 16)))
    while frames and frames[0][0] <= time.monotonic():
        _, target, frame = frames.popleft()
        with contextlib.suppress(OSError):  # The device is not up yet.
            os.write(target, frame)
