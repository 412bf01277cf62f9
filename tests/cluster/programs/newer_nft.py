"""Adds sets to nftables tables as nft 1.1.3 does. Usage: newer_nft.py add|has TABLE...

Their user data makes libnftables 1.0.6 crash whenever it lists any table of the namespace. With
`has`, the exit status says whether all the tables still have the set.
"""
import socket
import struct
import sys

NETLINK_NETFILTER, NFTABLES, INET = 12, 10, 1
BATCH_BEGIN, BATCH_END = 16, 17
NEW_TABLE, NEW_SET, GET_SET = (NFTABLES << 8 | number for number in (0, 9, 10))
REQUEST, ACK, CREATE = 1, 4, 0x400
ERROR, IPV4_ADDR = 2, 7
USER_DATA = bytes([0, 4, 2, 0, 0, 0, 3, 8, 0, 4, 4, 0, 0, 0, 1, 0])


def message(kind, flags, attributes):
    body = b""
    for number, value in attributes.items():
        data = value.to_bytes(4, "big") if isinstance(value, int) else value
        body += struct.pack("HH", 4 + len(data), number) + data + bytes(-len(data) % 4)
    header = struct.pack("!BBH", INET, 0, NFTABLES)
    return struct.pack("IHHII", 20 + len(body), kind, REQUEST | flags, 0, 0) + header + body


def succeeds(request):
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER) as kernel:
        kernel.send(request)
        _, kind, _, _, _, error = struct.unpack_from("IHHIIi", kernel.recv(65536))
        return kind != ERROR or error == 0


def request_for(verb, table):
    names = {1: table.encode() + b"\0", 2: b"newer\0"}
    if verb == "has":
        return message(GET_SET, 0, names)
    return (message(BATCH_BEGIN, 0, {}) + message(NEW_TABLE, CREATE, {1: names[1]}) +
            message(NEW_SET, CREATE | ACK, {**names, 4: IPV4_ADDR, 5: 4, 10: 1, 13: USER_DATA}) +
            message(BATCH_END, 0, {}))


if __name__ == "__main__":
    sys.exit(not all(succeeds(request_for(sys.argv[1], table)) for table in sys.argv[2:]))
