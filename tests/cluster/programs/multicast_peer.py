#!/usr/bin/env python3
"""Joins groups, sends and listens on eth0 of a workload, as multicast.py asks on standard input.

Each request is a JSON array with a method's name and its arguments. Each answer is one JSON line.
"""
import json
import socket
import struct
import sys

PORT = 5405
ETH_P_ALL, SO_RCVBUFFORCE, UDP_SEGMENT = 3, 33, 103
GROUPS_PER_SOCKET = 20  # net.ipv4.igmp_max_memberships
INDEX = socket.if_nametoindex("eth0")


def family(address):
    return socket.AF_INET6 if ":" in address else socket.AF_INET


def drain(sock):
    while True:
        try:
            yield sock.recvfrom(1 << 17, socket.MSG_DONTWAIT)
        except BlockingIOError:
            return


class Peer:
    def __init__(self):
        self.members = {}
        self.udp = {kind: socket.socket(kind, socket.SOCK_DGRAM)
                    for kind in (socket.AF_INET, socket.AF_INET6)}
        v4, v6 = self.udp.values()
        v4.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        v4.setsockopt(socket.SOL_IP, socket.IP_MULTICAST_IF, struct.pack("8xi", INDEX))
        v6.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        self.wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
        self.wire.bind(("eth0", ETH_P_ALL))
        for sock in (v4, v6, self.wire):
            sock.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 4 << 20)
        for sock in (v4, v6):
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"eth0")
            sock.bind(("", PORT))

    def join(self, *groups):
        """The groups of one request have the same family, and are left together."""
        held = self.members[groups[0]] = []
        for number, group in enumerate(groups):
            if number % GROUPS_PER_SOCKET == 0:
                held.append(socket.socket(family(group), socket.SOCK_DGRAM))
            address = socket.inet_pton(family(group), group)
            if ":" in group:
                held[-1].setsockopt(socket.IPPROTO_IPV6, socket.IPV6_JOIN_GROUP,
                                    address + struct.pack("i", INDEX))
            else:
                held[-1].setsockopt(socket.SOL_IP, socket.IP_ADD_MEMBERSHIP,
                                    address + struct.pack("4xi", INDEX))

    def leave(self, first_group):
        for sock in self.members.pop(first_group):
            sock.close()

    def send(self, address, text, size=0, segments=1):
        """Sends `segments` datagrams of at least `size` bytes, as one GSO frame."""
        datagram = text.encode().ljust(size)
        gso = [(socket.SOL_UDP, UDP_SEGMENT, struct.pack("H", len(datagram)))] * (segments > 1)
        target = (address, PORT, 0, INDEX) if ":" in address else (address, PORT)
        self.udp[family(address)].sendmsg([datagram * segments], gso, 0, target)

    def send_frame(self, frame):
        self.wire.send(bytes.fromhex(frame))

    def datagrams(self):
        """Returns the text, size and source of each datagram since the last request."""
        return [(data.decode().strip(), len(data), source[0])
                for sock in self.udp.values() for data, source in drain(sock)]

    def frames(self):
        """Returns the beginning of each frame that arrived since the last request."""
        return [frame[:128].hex() for frame, source in drain(self.wire)
                if source[2] != socket.PACKET_OUTGOING]


if __name__ == "__main__":
    peer = Peer()
    print("null", flush=True)
    for line in sys.stdin:
        method, *arguments = json.loads(line)
        print(json.dumps(getattr(peer, method)(*arguments)), flush=True)
