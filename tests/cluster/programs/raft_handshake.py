"""Prints whether a manager's raft listener accepts a certificate. It runs on a lab host.

    raft_handshake.py HOST:PORT DIRECTORY

DIRECTORY holds node.key and node.crt. See docs/protocol/raft.md for the preface and the frames.
"""
import socket
import ssl
import sys

PREFACE = b"\x01shoal-raft 1\n"
EMPTY_FRAME = bytes(4)


def main(target, directory):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.load_cert_chain(f"{directory}/node.crt", f"{directory}/node.key")
    host, port = target.rsplit(":", 1)
    with socket.create_connection((host, int(port)), timeout=20) as plain:
        plain.sendall(PREFACE)
        try:
            with context.wrap_socket(plain) as link:
                # A manager that has accepted the certificate answers that this is not a hello.
                link.sendall(EMPTY_FRAME)
                answer = link.recv(1024)
        except (ssl.SSLError, ConnectionError):
            answer = b""
    print("accepted" if b"hello" in answer else "refused")


if __name__ == "__main__":
    main(*sys.argv[1:])
