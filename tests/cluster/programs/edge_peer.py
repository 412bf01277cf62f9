"""Both ends of the traffic of edge_policy_test.py. A target is "[SOURCE>]ADDRESS PORT tcp|udp".

  serve PORT...              Echoes TCP and UDP in both families. Prints "ready", and then each
                             datagram that begins with "note".
  try OPEN... -- CLOSED...   Prints the targets that answer, shortly after the open ones have.
  hold TARGET...             Prints "ready", talks until a connection is reset, and then prints the
                             targets that still answer.
  note TARGET SOURCE_PORT TEXT   Sends one datagram.
"""
import contextlib
import json
import selectors
import socket
import sys
import time

PATIENCE, GRACE = 3, 0.2  # seconds for the open targets, and then for the closed ones
HOLD_SECONDS = 30


def serve(ports):
    selector = selectors.DefaultSelector()

    def accept(server):
        selector.register(server.accept()[0], selectors.EVENT_READ, echo)

    def echo(connection):
        with contextlib.suppress(OSError):
            if data := connection.recv(4096):
                connection.send(data)
                return
        selector.unregister(connection)
        connection.close()

    def answer(server):
        data, [(level, kind, asked)], _, client = server.recvmsg(4096, 256)
        if data.startswith(b"note"):
            print(data.decode(), flush=True)
        with contextlib.suppress(OSError):
            server.sendmsg([data], [(level, kind, asked[:16] + bytes(4))], 0, client)

    for port in ports:
        tcp = socket.create_server(("::", int(port)), family=socket.AF_INET6, dualstack_ipv6=True)
        udp = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
        udp.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_RECVPKTINFO, 1)
        udp.bind(("::", int(port)))
        selector.register(tcp, selectors.EVENT_READ, accept)
        selector.register(udp, selectors.EVENT_READ, answer)
    print("ready", flush=True)
    while True:
        for key, _ in selector.select():
            key.data(key.fileobj)


def connect(target, source_port=0):
    addresses, port, protocol = target.split()
    source, _, address = addresses.rpartition(">")
    client = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET,
                           socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM)
    client.setblocking(False)
    client.bind((source, source_port))
    client.connect_ex((address, int(port)))
    return client


def exchange(clients, expected):
    """Returns the targets that answer, and those that were reset."""
    answered, reset, waiting = [], [], set(expected)
    end = time.monotonic() + (PATIENCE if waiting else GRACE)
    with selectors.DefaultSelector() as selector:
        for target, client in clients.items():
            selector.register(client, selectors.EVENT_WRITE, target)
        while selector.get_map() and (left := end - time.monotonic()) > 0:
            for key, event in selector.select(left):
                selector.unregister(key.fileobj)
                try:
                    if event == selectors.EVENT_WRITE:
                        key.fileobj.send(b"hello")
                        selector.register(key.fileobj, selectors.EVENT_READ, key.data)
                    elif key.fileobj.recv(4096):
                        answered.append(key.data)
                except ConnectionResetError:
                    reset.append(key.data)
                except OSError:
                    pass
                if waiting == {key.data} and key.data in answered:
                    end = time.monotonic() + GRACE
                waiting -= set(answered)
    return sorted(answered), reset


def hold(targets):
    clients = {target: connect(target) for target in targets}
    assert exchange(clients, targets)[0] == sorted(targets), "not all targets answer"
    print("ready", flush=True)
    end = time.monotonic() + HOLD_SECONDS
    while not (reset := exchange(clients, [])[1]):
        assert time.monotonic() < end, "no connection was reset"
        time.sleep(0.02)
    return exchange(clients, set(targets) - set(reset))[0]


def main(command, *given):
    if command == "serve":
        serve(given)
    elif command == "try":
        clients = {target: connect(target) for target in given if target != "--"}
        print(json.dumps(exchange(clients, given[:given.index("--")])[0]))
    elif command == "hold":
        print(json.dumps(hold(given)))
    else:
        connect(given[0], int(given[1])).send(given[2].encode())


if __name__ == "__main__":
    main(*sys.argv[1:])
