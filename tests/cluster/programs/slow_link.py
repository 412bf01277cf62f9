"""slow_link.py PORT PORT SECONDS [LOSS]: passes frames between two interfaces after that delay.

LOSS is the share of the frames that it drops at random.
It replaces netem, which not every kernel has. It ends when its standard input is closed.
"""
import heapq
import itertools
import random
import select
import socket
import sys
import time

ETH_P_ALL, SOL_PACKET, PACKET_IGNORE_OUTGOING = 3, 263, 23
SO_RCVBUFFORCE = 33


def open_port(name):
    port = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
    port.setsockopt(SOL_PACKET, PACKET_IGNORE_OUTGOING, 1)
    port.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 8 << 20)
    port.bind((name, ETH_P_ALL))
    return port


def main():
    left, right, delay = open_port(sys.argv[1]), open_port(sys.argv[2]), float(sys.argv[3])
    opposite = {left: right, right: left}
    loss = float(sys.argv[4]) if sys.argv[4:] else 0
    in_flight, order = [], itertools.count()
    print("ready", flush=True)
    while True:
        timeout = max(0, in_flight[0][0] - time.monotonic()) if in_flight else None
        readable = select.select([sys.stdin, left, right], [], [], timeout)[0]
        if sys.stdin in readable:
            return
        for port in readable:
            due = time.monotonic() + delay
            heapq.heappush(in_flight, (due, next(order), opposite[port], port.recv(65536)))
        while in_flight and in_flight[0][0] <= time.monotonic():
            _, _, port, frame = heapq.heappop(in_flight)
            if random.random() >= loss:
                port.send(frame)


if __name__ == "__main__":
    main()
