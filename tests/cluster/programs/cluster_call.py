"""Makes one call on the cluster port with a node's certificate. It runs on a lab host.

    cluster_call.py HOST:PORT DIRECTORY METHOD [KEY=VALUE...]

DIRECTORY holds root.crt, node.key and node.crt, and KEY=VALUE is metadata. Each line of standard
input is a request in hexadecimal. Each response is printed likewise, and then the status.
"""
import sys
from pathlib import Path

import grpc

TIMEOUT_SECONDS = 60


def main(target, directory, method, *metadata):
    files = [(Path(directory) / name).read_bytes() for name in ("root.crt", "node.key", "node.crt")]
    channel = grpc.secure_channel(target, grpc.ssl_channel_credentials(*files),
                                  (("grpc.ssl_target_name_override", "shoal-manager"),))
    call = channel.stream_stream(method)(map(bytes.fromhex, sys.stdin), timeout=TIMEOUT_SECONDS,
                                         metadata=[tuple(each.split("=")) for each in metadata])
    try:
        for response in call:
            print(response.hex(), flush=True)
    except grpc.RpcError:
        pass
    print(call.code().name, flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
