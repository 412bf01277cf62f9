#!/usr/bin/env python3
"""A volume plugin with global scope.

usage: volume_plugin.py SOCKET DIRECTORY

A volume's files are in DIRECTORY/mounted/NAME only while it is mounted, and otherwise in
DIRECTORY/stored/NAME. DIRECTORY/calls gets the line [method, request] for each call. A call waits
while the file DIRECTORY/hold-METHOD exists.
"""
import json
import shutil
import socketserver
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler
from pathlib import Path

SOCKET, DIRECTORY = Path(sys.argv[1]), Path(sys.argv[2])
STORED, MOUNTED, USERS = (DIRECTORY / name for name in ("stored", "mounted", "users"))
LOCK = threading.Lock()


def serve(method, name, mount_id):
    names = sorted(path.name for path in (*STORED.iterdir(), *MOUNTED.iterdir()))
    user = USERS / f"{name}.{mount_id}"
    if method == "Create":
        (STORED / name).mkdir()
    elif name and name not in names:
        return {"Err": "no such volume"}
    elif method == "Remove":
        shutil.rmtree(STORED / name)
    elif method == "Mount":
        if (STORED / name).exists():
            (STORED / name).rename(MOUNTED / name)
        user.touch(exist_ok=False)
    elif method == "Unmount":
        user.unlink()
        if not any(USERS.glob(f"{name}.*")):
            (MOUNTED / name).rename(STORED / name)
    return {"Activate": {"Implements": ["VolumeDriver"]},
            "Capabilities": {"Capabilities": {"Scope": "global"}},
            "Get": {"Volume": {"Name": name, "Status": {"disks": 2},
                               "CreatedAt": "2020-01-02T04:04:05+01:00"}},
            "List": {"Volumes": [{"Name": each} for each in names]},
            "Mount": {"Mountpoint": str(MOUNTED / name)},
            "Path": {"Mountpoint": str(MOUNTED / name)}}.get(method, {})


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        method = self.path.rpartition(".")[2]
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])) or "{}")
        with LOCK:
            try:
                answer = serve(method, request.get("Name", ""), request.get("ID"))
            except OSError as error:
                answer = {"Err": str(error)}
            with open(DIRECTORY / "calls", "a", encoding="utf-8") as calls:
                print(json.dumps([method, request]), file=calls)
        while (DIRECTORY / f"hold-{method}").exists():
            time.sleep(0.02)
        body = json.dumps(answer).encode()
        self.send_response_only(500 if "Err" in answer else 200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


if __name__ == "__main__":
    for directory in (SOCKET.parent, STORED, MOUNTED, USERS):
        directory.mkdir(parents=True, exist_ok=True)
    SOCKET.unlink(missing_ok=True)
    with socketserver.ThreadingUnixStreamServer(str(SOCKET), Handler) as server:
        print("ready", flush=True)
        server.serve_forever()
