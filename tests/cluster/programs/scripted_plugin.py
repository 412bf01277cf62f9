#!/usr/bin/env python3
"""A network and IPAM plugin whose answers a test chooses. It keeps its pools only in memory.

usage: scripted_plugin.py SOCKET DIRECTORY

DIRECTORY/script maps a method such as "NetworkDriver.Join" to fields that replace those of the
default answer. DIRECTORY/calls gets the line [method, request] for each call.
"""
import ipaddress
import json
import os
import socketserver
import subprocess
import sys
from http.server import BaseHTTPRequestHandler
from pathlib import Path

SOCKET, DIRECTORY = Path(sys.argv[1]), Path(sys.argv[2])
POOLS = {}  # pool ID -> (subnet, allocated addresses)


def request_pool(request):
    subnet = ipaddress.ip_network(request["Pool"] or "10.88.0.0/24")
    name = f"{os.getpid()}/{subnet}"  # A restart changes the IDs.
    POOLS[name] = (subnet, set())
    return {"PoolID": name, "Pool": str(subnet)}


def request_address(request):
    if request["PoolID"] not in POOLS:
        return {"Error": "unknown pool"}
    subnet, taken = POOLS[request["PoolID"]]
    free = (str(host) for host in subnet.hosts() if str(host) not in taken)
    address = request["Address"] or next(free, None)
    if address is None:
        return {"Error": "the pool is full"}
    taken.add(address)
    return {"Address": f"{address}/{subnet.prefixlen}"}


def join(request):
    name = request["EndpointID"][:8]
    subprocess.run(["ip", "link", "add", f"so{name}", "up", "type", "veth", "peer", "name",
                    f"si{name}"], check=True)
    return {"InterfaceName": {"SrcName": f"si{name}", "DstPrefix": "eth"}}


def delete_endpoint(request):
    subprocess.run(["ip", "link", "del", "so" + request["EndpointID"][:8]], check=False,
                   capture_output=True)
    return {}


DEFAULTS = {
    "Plugin.Activate": lambda _: {"Implements": ["NetworkDriver", "IpamDriver"]},
    "NetworkDriver.GetCapabilities": lambda _: {"Scope": "local"},
    "NetworkDriver.Join": join,
    "NetworkDriver.DeleteEndpoint": delete_endpoint,
    "IpamDriver.GetDefaultAddressSpaces": lambda _: {"LocalDefaultAddressSpace": "scripted"},
    "IpamDriver.RequestPool": request_pool,
    "IpamDriver.RequestAddress": request_address,
}


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        method = self.path.strip("/")
        request = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
        with open(DIRECTORY / "calls", "a", encoding="utf-8") as calls:
            print(json.dumps([method, request]), file=calls)
        answer = DEFAULTS.get(method, lambda _: {})(request)
        answer.update(json.loads((DIRECTORY / "script").read_text()).get(method, {}))
        body = json.dumps(answer).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


if __name__ == "__main__":
    SOCKET.parent.mkdir(parents=True, exist_ok=True)
    SOCKET.unlink(missing_ok=True)
    with socketserver.UnixStreamServer(os.fspath(SOCKET), Handler) as server:
        print("ready", flush=True)
        server.serve_forever()
