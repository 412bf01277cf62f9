"""An upstream DNS server with the faults of real ones. It listens on port 53 of every address.

Every name has the address 192.0.2.7. The first label of the name selects the fault.
"""
import socket
import struct
import threading
import time

SLOW_SECONDS = 3.5
RECORDS = {"cut": 100, "notcp": 100, "oversize": 400}


def answer(query, udp):
    end = query.index(0, 12) + 5
    fault, edns = query[13:13 + query[12]].decode().lower(), query[11] > 0
    if fault == "slow":
        time.sleep(SLOW_SECONDS)
    if (fault == "dropedns" and edns) or (fault == "notcp" and not udp):
        return None
    if fault in ("formerr", "notimp") and edns:
        return query[:2] + struct.pack("!5H", 0x8181 if fault == "formerr" else 0x8184, 0, 0, 0, 0)
    count = RECORDS.get(fault, 1)
    cut = udp and fault in ("cut", "notcp")
    out = query[:2] + struct.pack("!5H", 0x8380 if cut else 0x8180, 1, count, 0, 0)
    out += query[12:end].upper() if fault == "upper" else query[12:end]
    for number in range(count):
        out += struct.pack("!HHHIHI", 0xc00c, 1, 1, 60, 4, 0xc0000207 + number)
    return out[:512] if cut else out + bytes(9 if fault == "trailing" else 0)


def serve_datagram(server, query, client):
    if out := answer(query, True):
        server.sendto(out, client)


def serve_connection(connection):
    with connection:
        if out := answer(connection.recv(4096)[2:], False):
            connection.sendall(struct.pack("!H", len(out)) + out)


def accept(listener):
    while True:
        threading.Thread(target=serve_connection, args=(listener.accept()[0],)).start()


def main():
    server = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    server.bind(("::", 53))
    listener = socket.create_server(("::", 53), family=socket.AF_INET6, dualstack_ipv6=True)
    threading.Thread(target=accept, args=(listener,)).start()
    print("ready", flush=True)
    while True:
        threading.Thread(target=serve_datagram, args=(server, *server.recvfrom(4096))).start()


if __name__ == "__main__":
    main()
