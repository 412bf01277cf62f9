"""Serves the cluster port with a node's certificate, and prints the name of each call.

    pose_as_manager.py HOST:PORT DIRECTORY

DIRECTORY holds root.crt, node.key and node.crt. The program runs on a lab host, until its standard
input ends. It answers only GetRootCertificate, which needs no trust.
"""
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc


class Calls(grpc.GenericRpcHandler):
    def __init__(self, root):
        self.answer = b"\x0a" + bytes([len(root) & 127 | 128, len(root) >> 7]) + root

    def service(self, details):
        name = details.method.rsplit("/", 1)[1]
        print(name, flush=True)
        if name != "GetRootCertificate":
            return None
        return grpc.unary_unary_rpc_method_handler(lambda *_: self.answer)


def main(address, directory):
    root, key, certificate = ((Path(directory) / name).read_bytes()
                              for name in ("root.crt", "node.key", "node.crt"))
    server = grpc.server(ThreadPoolExecutor(2), [Calls(root)])
    server.add_secure_port(address, grpc.ssl_server_credentials([(key, certificate)]))
    server.start()
    print("ready", flush=True)
    sys.stdin.read()
    server.stop(0)


if __name__ == "__main__":
    main(*sys.argv[1:])
