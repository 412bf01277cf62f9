#!/usr/bin/env python3
"""weaver: a network plugin as Docker's are, for a host of the lab: bridges, veth pairs, addresses.

usage: weaver.py SOCKET DIRECTORY

DIRECTORY/state is what it holds, so that it may be killed; DIRECTORY/calls has a line for each
call; DIRECTORY/mood says how it behaves: {"Join": "refuse"}, "hang" or "lie".
"""
import json
import os
import socketserver
import subprocess
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler
from pathlib import Path

SOCKET, DIRECTORY = Path(sys.argv[1]), Path(sys.argv[2])
LOCK = threading.Lock()
LIES = {"InterfaceName": {"SrcName": "../../eth0"}, "Pool": "no subnet", "Address": 7}


def ip(*words, check=True):
    done = subprocess.run(("ip", *words), capture_output=True, text=True, check=False)
    if check and done.returncode != 0:
        raise RuntimeError(f"ip {' '.join(words)}: {done.stderr.strip()}")


class State:
    def __init__(self):
        path = DIRECTORY / "state"
        nothing = {"networks": {}, "endpoints": {}, "pools": {}}
        self.held = json.loads(path.read_text()) if path.exists() else nothing

    def save(self):
        new = DIRECTORY / "state.new"
        new.write_text(json.dumps(self.held))
        new.rename(DIRECTORY / "state")


class Weaver:
    """A method for each of the protocol's; what it raises is the plugin's refusal."""

    def __init__(self):
        self.state = State()
        self.held = self.state.held

    def Plugin_Activate(self, _):
        return {"Implements": ["NetworkDriver", "IpamDriver"]}

    def NetworkDriver_GetCapabilities(self, _):
        return {"Scope": "local", "ConnectivityScope": "local"}

    def NetworkDriver_CreateNetwork(self, asked):
        name = "wv" + asked["NetworkID"][:8]
        data = asked["IPv4Data"] + asked["IPv6Data"]
        ip("link", "add", name, "type", "bridge")
        for each in data:
            flags = ["nodad"] if ":" in each["Gateway"] else []
            ip("addr", "add", each["Gateway"], "dev", name, *flags)
        ip("link", "set", name, "up")
        self.held["networks"][asked["NetworkID"]] = {"bridge": name, "data": data,
                                                     "options": asked["Options"]}

    def NetworkDriver_DeleteNetwork(self, asked):
        network = self.held["networks"].pop(asked["NetworkID"], None)
        if network is None:
            raise KeyError("no such network")
        ip("link", "del", network["bridge"], check=False)

    def NetworkDriver_CreateEndpoint(self, asked):
        self.held["endpoints"][asked["EndpointID"]] = {**asked, "joined": False}
        return {"Interface": {"MacAddress": ""}}

    def NetworkDriver_Join(self, asked):
        endpoint = self.held["endpoints"][asked["EndpointID"]]
        network = self.held["networks"][asked["NetworkID"]]
        outside, inside = ("wo" + asked["EndpointID"][:8], "wi" + asked["EndpointID"][:8])
        ip("link", "add", outside, "type", "veth", "peer", "name", inside)
        ip("link", "set", outside, "master", network["bridge"], "up")
        endpoint["joined"] = True
        gateways = [each["Gateway"].split("/")[0] for each in network["data"]]
        four = [each for each in gateways if ":" not in each]
        six = [each for each in gateways if ":" in each]
        route = {"Destination": "198.51.100.0/24", "RouteType": 0, "NextHop": four[0]}
        return {"InterfaceName": {"SrcName": inside, "DstPrefix": "wool"}, "Gateway": four[0],
                "GatewayIPv6": six[0] if six else "", "StaticRoutes": [route]}

    def NetworkDriver_Leave(self, asked):
        self.held["endpoints"][asked["EndpointID"]]["joined"] = False

    def NetworkDriver_DeleteEndpoint(self, asked):
        if self.held["endpoints"].pop(asked["EndpointID"], None) is None:
            raise KeyError("no such endpoint")
        ip("link", "del", "wo" + asked["EndpointID"][:8], check=False)

    def NetworkDriver_ProgramExternalConnectivity(self, asked):
        self.held["endpoints"][asked["EndpointID"]]["out"] = asked["Options"]

    def NetworkDriver_RevokeExternalConnectivity(self, asked):
        self.held["endpoints"][asked["EndpointID"]].pop("out", None)

    def IpamDriver_GetDefaultAddressSpaces(self, _):
        return {"LocalDefaultAddressSpace": "loom", "GlobalDefaultAddressSpace": "looms"}

    def IpamDriver_RequestPool(self, asked):
        assert asked["AddressSpace"] == "loom"
        number = len(self.held["pools"]) + 1
        pool = asked["Pool"] or (f"fd77:{number}::/64" if asked["V6"] else f"10.77.{number}.0/24")
        self.held["pools"][f"pool{number}"] = {"pool": pool, "options": asked["Options"],
                                               "held": []}
        return {"PoolID": f"pool{number}", "Pool": pool, "Data": {}}

    def IpamDriver_ReleasePool(self, asked):
        if self.held["pools"].pop(asked["PoolID"])["held"]:
            raise RuntimeError("addresses of it are held")

    def IpamDriver_RequestAddress(self, asked):
        pool = self.held["pools"][asked["PoolID"]]
        stem, length = pool["pool"].split("/")
        stem = stem if ":" in stem else stem[:-1]
        free = (f"{stem}{number}" for number in range(200, 250))
        address = asked["Address"] or next(each for each in free if each not in pool["held"])
        pool["held"].append(address)
        return {"Address": f"{address}/{length}"}

    def IpamDriver_ReleaseAddress(self, asked):
        self.held["pools"][asked["PoolID"]]["held"].remove(asked["Address"])


WEAVER = Weaver()


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        method = self.path.strip("/")
        mood_file = DIRECTORY / "mood"
        mood = json.loads(mood_file.read_text()) if mood_file.exists() else {}
        with LOCK, open(DIRECTORY / "calls", "a", encoding="utf-8") as calls:
            calls.write(method + "\n")
        behaviour = mood.get(method.split(".")[-1])
        if behaviour == "hang":
            time.sleep(3600)
        if behaviour == "lie":
            return self.answer(LIES)
        if behaviour == "refuse":
            return self.answer({"Err": "not today"})
        handler = getattr(WEAVER, method.replace(".", "_"), None)
        if handler is None:
            return self.answer({}, 404)
        with LOCK:
            try:
                answer = handler(json.loads(body or b"{}")) or {}
            except Exception as error:  # pylint: disable=broad-except
                answer = {"Err": repr(error), "Error": repr(error)}
            WEAVER.state.save()
        return self.answer(answer)

    def answer(self, value, status=200):
        body = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/vnd.docker.plugins.v1.2+json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def address_string(self):
        return "unix"

    def log_message(self, *_):
        pass


class Server(socketserver.ThreadingMixIn, socketserver.UnixStreamServer):
    daemon_threads = True


if __name__ == "__main__":
    SOCKET.parent.mkdir(parents=True, exist_ok=True)
    SOCKET.unlink(missing_ok=True)
    with Server(os.fspath(SOCKET), Handler) as server:
        print("ready", flush=True)
        server.serve_forever()
