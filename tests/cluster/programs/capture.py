#!/usr/bin/env python3
"""Looks at every frame that the fabric of a lab carries; runs in its namespace.

  capture.py PORT      says "ready", goes on until SIGTERM, then prints one JSON object:
                       {"frames": n, "lost": not looked at, "vnis": {VNI: VXLAN packets to PORT},
                        "lines": frames in which a line of `traffic.py stream` can be read}
"""
import json
import re
import signal
import socket
import struct
import sys

ETH_P_ALL, SOL_PACKET, PACKET_STATISTICS = 3, 263, 6  # linux/if_ether.h, if_packet.h
SO_RCVBUFFORCE = 33   # asm-generic/socket.h
BUFFER = 64 << 20
LONGEST = 1 << 17     # a super-frame of 64 KiB and its headers
LINE = re.compile(rb"\d{15}\n")
VXLAN_HEADER = 8


def udp_payload(frame, port):
    """What follows the UDP header of a packet to that port; else None."""
    kind, at = frame[12:14], 14
    if kind == b"\x08\x00" and frame[at + 9] == socket.IPPROTO_UDP:
        at += (frame[at] & 15) * 4
    elif kind == b"\x86\xdd" and frame[at + 6] == socket.IPPROTO_UDP:
        at += 40
    else:
        return None
    return frame[at + 8:] if struct.unpack("!H", frame[at + 2:at + 4])[0] == port else None


def main(port):
    stopping = []
    signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
    frames, lines, vnis = 0, 0, {}
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_ALL)) as wire:
        wire.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, BUFFER)
        wire.settimeout(0.1)
        print("ready", flush=True)
        while True:
            try:
                frame = wire.recv(LONGEST)
            except TimeoutError:
                if stopping:  # and all that came before is looked at
                    break
                continue
            frames += 1
            lines += LINE.search(frame) is not None
            payload = udp_payload(frame, port)
            if payload and len(payload) >= VXLAN_HEADER and payload[0] & 0x08:
                vni = int.from_bytes(payload[4:7], "big")
                vnis[vni] = vnis.get(vni, 0) + 1
        lost = struct.unpack("II", wire.getsockopt(SOL_PACKET, PACKET_STATISTICS, 8))[1]
    print(json.dumps({"frames": frames, "lost": lost, "vnis": vnis, "lines": lines}))


if __name__ == "__main__":
    main(int(sys.argv[1]))
