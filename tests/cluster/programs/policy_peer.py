"""Both ends of a policy test's traffic, for all namespaces of one host.

It answers each line of JSON on its standard input, [METHOD, ARGUMENT...], with one line. A probe
sends a token, which the server records and echoes, so a datagram that passes only one way shows.
"""
import contextlib
import ctypes
import json
import resource
import selectors
import socket
import struct
import sys
import threading
import time

CLONE_NEWNET = 0x40000000
GRACE_SECONDS = 0.3  # for forbidden probes, after the allowed ones have been answered
KINDS = {"tcp": socket.SOCK_STREAM, "udp": socket.SOCK_DGRAM}
LIBC = ctypes.CDLL(None, use_errno=True)


def open_socket(netns, *arguments):
    with open(netns, "rb") as namespace:
        if LIBC.setns(namespace.fileno(), CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), f"cannot enter {netns}")
    return socket.socket(*arguments)


def connect(netns, source, address, port, protocol):
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    client = open_socket(netns, family, KINDS[protocol])
    # Closing then resets the connection, so no socket stays behind and sends its token later.
    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    client.setblocking(False)
    if source:
        client.bind((source, 0))
    client.connect_ex((address, port))
    return client


def udp_frame(source_mac, source, target_mac, target, ports, payload):
    header = struct.pack("!BBHHHBBH4s4s", 0x45, 0, 28 + len(payload), 0, 0, 64, socket.IPPROTO_UDP,
                         0, socket.inet_aton(source), socket.inet_aton(target))
    checksum = -sum(struct.unpack("!10H", header)) % 0xffff
    return (bytes.fromhex((target_mac + source_mac).replace(":", "")) + b"\x08\x00" + header[:10] +
            struct.pack("!H", checksum) + header[12:] +
            struct.pack("!4H", *ports, 8 + len(payload), 0) + payload)


class Servers(threading.Thread):
    def __init__(self):
        super().__init__(daemon=True)
        self.selector = selectors.DefaultSelector()
        self.tokens = []

    def add(self, netns, port):
        for kind, handler in ((socket.SOCK_STREAM, self.accept), (socket.SOCK_DGRAM, self.answer)):
            server = open_socket(netns, socket.AF_INET6, kind)
            server.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_RECVPKTINFO, 1)
            server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            server.bind(("::", port))
            if kind == socket.SOCK_STREAM:
                server.listen(1024)
            self.selector.register(server, selectors.EVENT_READ, handler)

    def accept(self, server):
        self.selector.register(server.accept()[0], selectors.EVENT_READ, self.echo)

    def echo(self, connection):
        with contextlib.suppress(OSError):
            if token := connection.recv(4096):
                self.tokens.extend(token.decode().split())
                connection.send(token)
                return
        self.selector.unregister(connection)
        connection.close()

    def answer(self, server):
        token, address_asked, _, client = server.recvmsg(4096, 256)
        self.tokens.append(token.decode().strip())
        level, kind, info = address_asked[0]
        with contextlib.suppress(OSError):
            server.sendmsg([token], [(level, kind, info[:16] + bytes(4))], 0, client)

    def run(self):
        while True:
            for key, _ in self.selector.select():
                key.data(key.fileobj)


def exchange(clients, expected, seconds):
    """Sends each socket's token, and returns the tokens that came back."""
    answered, waiting = [], set(expected)
    end = time.monotonic() + (seconds if waiting else GRACE_SECONDS)
    with selectors.DefaultSelector() as selector:
        for token, client in clients.items():
            selector.register(client, selectors.EVENT_WRITE, token)
        while (left := end - time.monotonic()) > 0:
            for key, event in selector.select(left):
                selector.unregister(key.fileobj)
                with contextlib.suppress(OSError):
                    if event == selectors.EVENT_WRITE:
                        key.fileobj.send(f"{key.data}\n".encode())
                        selector.register(key.fileobj, selectors.EVENT_READ, key.data)
                    elif key.fileobj.recv(4096).decode().split() == [key.data]:
                        answered.append(key.data)
                        if waiting == {key.data}:
                            end = time.monotonic() + GRACE_SECONDS
                        waiting.discard(key.data)
    return answered


class Peer:
    def __init__(self):
        self.servers = Servers()
        self.servers.start()
        self.held = {}

    def serve(self, netns, ports):
        for port in ports:
            self.servers.add(netns, port)

    def heard(self):
        """Returns the tokens that have reached a server since the last call."""
        count = len(self.servers.tokens)
        return [self.servers.tokens.pop(0) for _ in range(count)]

    def try_out(self, probes, expected, seconds):
        """Opens a connection for each token, and returns the tokens that came back."""
        with contextlib.ExitStack() as stack:
            return exchange({token: stack.enter_context(connect(*probe))
                             for token, probe in probes.items()}, expected, seconds)

    def hold(self, probes, expected, seconds):
        """Does the same, and holds the answered connections in place of the earlier ones."""
        clients = {token: connect(*probe) for token, probe in probes.items()}
        held = {token: clients.pop(token) for token in exchange(clients, expected, seconds)}
        for client in (*clients.values(), *self.held.values()):
            client.close()
        self.held = held
        return list(held)

    def repeat(self, tokens, expected, seconds):
        """Sends new tokens on the held connections. `tokens` maps each old token to its new one."""
        return exchange({new: self.held[old] for old, new in tokens.items()}, expected, seconds)

    def send_frames(self, netns, interface, frames):
        with open_socket(netns, socket.AF_PACKET, socket.SOCK_RAW) as sender:
            sender.bind((interface, 0))
            for token, fields in frames.items():
                with contextlib.suppress(OSError):  # The kernel reports some drops to the sender.
                    sender.send(udp_frame(*fields, token.encode()))


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (4096, 4096))
    peer = Peer()
    for line in sys.stdin:
        method, *given = json.loads(line)
        print(json.dumps(getattr(peer, method)(*given)), flush=True)
