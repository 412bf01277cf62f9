#!/usr/bin/env python3
"""Builds Ethernet frames, and sends or receives them on an endpoint's interface in a lab.

  forge.py send IFNAME HEX...     sends each frame once
  forge.py flood IFNAME HEX...    says "ready", sends the frames in turns until SIGTERM or for at
                                  most FLOOD_SECONDS, and prints how many it sent
  forge.py until IFNAME HEX       says "ready", and prints the frames that arrive before this one
"""
import json
import signal
import socket
import struct
import sys
import time

from inject import ETH_P_ALL, checksum, udp

FLOOD_SECONDS = 30
WAIT_SECONDS = 60
BROADCAST = "ff:ff:ff:ff:ff:ff"
IPV4, ARP, IPV6, VLAN, SERVICE_VLAN = 0x0800, 0x0806, 0x86dd, 0x8100, 0x88a8
HOP_BY_HOP, FRAGMENT, DESTINATION_OPTIONS = 0, 44, 60
ROUTER_SOLICITATION, ROUTER_ADVERTISEMENT, SOLICITATION, ADVERTISEMENT, REDIRECT = range(133, 138)


def mac_bytes(mac):
    return bytes.fromhex(mac.replace(":", ""))


def ip6_bytes(address):
    return socket.inet_pton(socket.AF_INET6, address)


def link_local(mac):
    raw = mac_bytes(mac)
    tail = bytes([raw[0] ^ 2]) + raw[1:3] + b"\xff\xfe" + raw[3:]
    return socket.inet_ntop(socket.AF_INET6, b"\xfe\x80" + bytes(6) + tail)


def frame(destination, source, kind, packet, tags=()):
    """`tags` are pairs of a tag's type and its VLAN ID."""
    stack = b"".join(struct.pack("!HH", *tag) for tag in tags)
    return mac_bytes(destination) + mac_bytes(source) + stack + struct.pack("!H", kind) + packet


def untagged(whole):
    while struct.unpack("!H", whole[12:14])[0] in (VLAN, SERVICE_VLAN):
        whole = whole[:12] + whole[16:]
    return whole


def udp4(source, destination, text):
    return IPV4, udp(source, destination, (9, 9), text.encode())


def arp(mac, address, target, operation=2):
    return ARP, (struct.pack("!HHBBH", 1, IPV4, 6, 4, operation) + mac_bytes(mac)
                 + socket.inet_aton(address) + bytes(6) + socket.inet_aton(target))


def ipv6(source, destination, protocol, payload, extensions=()):
    for extension in reversed(extensions):
        # This is a PadN option, or the first of several fragments.
        body = b"\0\x01\0\0\0\x07" if extension == FRAGMENT else b"\x01\x04\0\0\0\0"
        protocol, payload = extension, bytes([protocol, 0]) + body + payload
    return IPV6, (struct.pack("!IHBB", 6 << 28, len(payload), protocol, 255) + ip6_bytes(source)
                  + ip6_bytes(destination) + payload)


def udp6(source, destination, text, extensions=()):
    datagram = struct.pack("!HHHH", 9, 9, 8 + len(text), 0xffff) + text.encode()
    return ipv6(source, destination, socket.IPPROTO_UDP, datagram, extensions)


def option(kind, mac):
    return bytes([kind, 1]) + mac_bytes(mac)


def nd(kind, source, destination, body, extensions=()):
    """`body` follows the first 8 bytes of the ICMPv6 message."""
    message = struct.pack("!BBHI", kind, 0, 0, 0x20 << 24 if kind == ADVERTISEMENT else 0) + body
    pseudo = (ip6_bytes(source) + ip6_bytes(destination)
              + struct.pack("!II", len(message), socket.IPPROTO_ICMPV6))
    message = message[:2] + struct.pack("!H", checksum(pseudo + message)) + message[4:]
    return ipv6(source, destination, socket.IPPROTO_ICMPV6, message, extensions)


def send(wire, frames):
    for each in frames:
        wire.send(each)


def flood(wire, frames):
    stopping = []
    signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
    end, sent = time.monotonic() + FLOOD_SECONDS, 0
    frames *= 1 + 2000 // len(frames)
    while not stopping and time.monotonic() < end:
        send(wire, frames)
        if sent == 0:
            print("ready", flush=True)
        sent += len(frames)
    print(sent)


def until(wire, frames):
    wire.settimeout(WAIT_SECONDS)
    print("ready", flush=True)
    print(json.dumps([each.hex() for each in iter(lambda: wire.recv(1 << 16), frames[0])]))


if __name__ == "__main__":
    COMMAND = {"send": send, "flood": flood, "until": until}[sys.argv[1]]
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0) as packets:
        packets.bind((sys.argv[2], ETH_P_ALL if COMMAND is until else 0))
        COMMAND(packets, [bytes.fromhex(each) for each in sys.argv[3:]])
