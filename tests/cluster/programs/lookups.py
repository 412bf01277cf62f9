#!/usr/bin/env python3
"""lookups.py NAME...: asks 127.0.0.11 for the names in turn, without retries, until SIGTERM.

A `#` in a name is replaced by a counter, which defeats the cache. It prints "ready" after the first
round, and {"asked": n, "failed": [descriptions]} at the end.
"""
import itertools
import json
import signal
import socket
import struct
import sys
import time

TIMEOUT_SECONDS = 10  # A busy machine may take seconds to start a new resolver.
PAUSE_SECONDS = 0.01


def has_address(name):
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
        client.settimeout(TIMEOUT_SECONDS)
        client.connect(("127.0.0.11", 53))
        try:
            client.send(struct.pack("!6H", 1, 0x100, 1, 0, 0, 0) + labels + b"\0\0\1\0\1")
            return struct.unpack("!4H", client.recv(4096)[:8])[3] > 0
        except OSError:
            return False


def main():
    stopped = []
    signal.signal(signal.SIGTERM, lambda *_: stopped.append(True))
    asked, failed = 0, []
    for count in itertools.count():
        for name in sys.argv[1:]:
            asked += 1
            if not has_address(name.replace("#", str(count))):
                failed.append(f"{name} at {time.strftime('%T', time.gmtime())}")
        if count == 0:
            print("ready", flush=True)
        if stopped:
            break
        time.sleep(PAUSE_SECONDS)
    print(json.dumps({"asked": asked, "failed": sorted(set(failed))}))


if __name__ == "__main__":
    main()
