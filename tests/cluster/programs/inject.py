#!/usr/bin/env python3
"""Frames between the hosts of a lab, heard and forged.

  inject.py record PORT      in the fabric's namespace: says "ready", goes on until SIGTERM, then
                             prints [[source, destination, payload in hex], ...] of UDP to PORT
  inject.py send             there too: sends the frames that come in, each a line of hex, and
                             prints how many
  inject.py keys COUNT       there too: ends when one host sealed packets with that many keys, one
                             after the other
  inject.py esp TO COUNT HEX there too: says "ready", waits for a large ESP packet to that address,
                             and sends COUNT each of it again, with a later number, cut short, and
                             with an SPI that is unknown like a removed node's; and of HEX in clear
  inject.py hear IFNAME      in an endpoint's: says "ready", and prints at SIGTERM how many IPv4
                             packets came in
"""
import json
import signal
import socket
import struct
import sys
import time

ETH_P_ALL = 3              # linux/if_ether.h
SO_RCVBUFFORCE = 33        # asm-generic/socket.h
BUFFER = 64 << 20
TUNNEL = struct.pack("!H", 7947)
ESP_VXLAN = 7948
LONGEST = 1 << 17
LARGE = 1000               # bytes: more than any packet has that nodes send by themselves
AT_ONCE, PAUSE = 64, 0.002  # what a receiver can take: forged packets must be counted, not lost


def checksum(header):
    total = sum(struct.unpack(f"!{len(header) // 2}H", header))
    while total >> 16:
        total = (total & 0xffff) + (total >> 16)
    return ~total & 0xffff


def ipv4(source, destination, protocol, payload):
    head = struct.pack("!BBHHHBBH4s4s", 0x45, 0, 20 + len(payload), 0, 0, 64, protocol, 0,
                       socket.inet_aton(source), socket.inet_aton(destination))
    return head[:10] + struct.pack("!H", checksum(head)) + head[12:] + payload


def udp(source, destination, ports, payload):
    """An IPv4 packet; a checksum of 0 is none."""
    return ipv4(source, destination, socket.IPPROTO_UDP,
                struct.pack("!HHHH", *ports, 8 + len(payload), 0) + payload)


def ethernet(destination, source, packet):
    return bytes.fromhex((destination + source).replace(":", "")) + b"\x08\x00" + packet


def vxlan_to(vni, mac, address, port=9):
    inner = ethernet(mac, "02:00:00:00:00:99", udp("10.9.9.9", address, (9, port), b"in clear"))
    return struct.pack("!II", 0x08000000, vni << 8) + inner


def vxlan_for(workload, network):
    """A frame for that endpoint, in clear."""
    vni = workload.lab.json("h1", "network", "inspect", network)[0]["VNI"]
    return vxlan_to(vni, workload.link(network)["address"], workload.ip4(network))


def frames(ifname=None):
    """What comes in until SIGTERM, by that interface or any."""
    stopping = []
    signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_ALL)) as wire:
        if ifname:
            wire.bind((ifname, ETH_P_ALL))
        wire.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, BUFFER)
        wire.settimeout(0.1)
        print("ready", flush=True)
        while True:
            try:
                frame, (_, _, kind, *_) = wire.recvfrom(LONGEST)
                if kind != socket.PACKET_OUTGOING:
                    yield frame
            except TimeoutError:
                if stopping:
                    return


def record(port):
    heard = []
    for frame in frames():
        ip = frame[14:]
        if frame[12:14] != b"\x08\x00" or ip[9] != socket.IPPROTO_UDP:
            continue
        if struct.unpack("!H", ip[22:24])[0] == int(port):
            heard.append([socket.inet_ntoa(ip[12:16]), socket.inet_ntoa(ip[16:20]), ip[28:].hex()])
    print(json.dumps(heard))


def send():
    sent = 0
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as wire:
        wire.bind(("fabric", 0))
        for line in sys.stdin:
            wire.send(bytes.fromhex(line))
            sent += 1
            if sent % AT_ONCE == 0:
                time.sleep(PAUSE)
    print(sent)


def keys(count):
    sessions = {}  # of each host, as the records say them (vxlan/crypt/record.h)
    for frame in frames():
        ip = frame[14:]
        if frame[12:14] == b"\x08\x00" and ip[22:24] == TUNNEL and ip[28] & 0x80:
            used = sessions.setdefault(ip[12:20], set())
            used.add(ip[29:32])
            if len(used) >= int(count):
                return


def esp(to, count, vxlan):
    frame = next(frame for frame in frames() if len(frame) > LARGE and frame[12:14] == b"\x08\x00"
                 and frame[23] == socket.IPPROTO_ESP and frame[30:34] == socket.inet_aton(to))
    source = socket.inet_ntoa(frame[26:30])
    later = frame[:38] + struct.pack("!I", 1 << 20) + frame[42:]
    short = frame[:14] + ipv4(source, to, socket.IPPROTO_ESP, later[34:LARGE // 2])
    keyless = later[:37] + bytes([later[37] ^ 1]) + later[38:]
    clear = frame[:14] + udp(source, to, (ESP_VXLAN, ESP_VXLAN), bytes.fromhex(vxlan))
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as wire:
        wire.bind(("fabric", 0))
        for forged in (frame, later, short, keyless, clear) * int(count):
            time.sleep(PAUSE)
            wire.send(forged)


def hear(ifname):
    print(sum(frame[12:14] == b"\x08\x00" for frame in frames(ifname)))


if __name__ == "__main__":
    COMMANDS = {"record": record, "send": send, "keys": keys, "esp": esp, "hear": hear}
    COMMANDS[sys.argv[1]](*sys.argv[2:])
