#!/usr/bin/env python3
"""A registry with one image, whose fault is the repository's name, and a faulty volume plugin.

usage: faulty_registry.py LOG

REGISTRY wants a token, and redirects blobs to STORE. ALIAS redirects every request there, and
RELATIVE does so without a scheme. FLAKY is like ALIAS, but fails all requests of curl. LOG gets the
line [address, path, credentials] for each request.
"""
import contextlib
import itertools
import json
import sys
import threading
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import ThreadingTCPServer, ThreadingUnixStreamServer

import search_path  # noqa: F401
from registry import digest_of, tar_of

REGISTRY, STORE, ALIAS = "127.0.0.1:5000", "127.0.0.2:5000", "127.0.0.3:5000"
RELATIVE, FLAKY = "127.0.0.4:5000", "127.0.0.5:5000"
PLUGIN = Path("/run/docker/plugins/endless.sock")  # Each host of the lab has its own /run.
OCI = "application/vnd.oci.image."
BLOBS = {}


def put(content, kind):
    content = content if isinstance(content, bytes) else json.dumps(content).encode()
    BLOBS[digest_of(content)] = content, OCI + kind
    return {"mediaType": OCI + kind, "digest": digest_of(content), "size": len(content)}


def image(fault):
    platform = {"os": "linux", "architecture": "amd64"}
    layer = put(tar_of([(fault, b"")]), "layer.v1.tar")
    config = {**platform, "rootfs": {"type": "layers", "diff_ids": [layer["digest"]]}}
    top = put({"schemaVersion": 2, "mediaType": OCI + "manifest.v1+json", "layers": [layer],
               "config": put(config, "config.v1+json")}, "manifest.v1+json")
    if fault == "long-list":
        top = put({"schemaVersion": 2, "mediaType": OCI + "index.v1+json",
                   "manifests": [{**top, "platform": platform}] * 1025}, "index.v1+json")
    return top["digest"]


class Handler(BaseHTTPRequestHandler):
    def handle(self):
        with contextlib.suppress(ConnectionError):
            if self.rfile.peek(1)[:1] == b"\x16":  # TLS
                self.wfile.write(b"HTTP/1.1 400 Bad Request\r\n\r\n")
            else:
                super().handle()

    def reply(self, status, body=b"", headers=()):
        """The body None stands for an endless one. It ends after 2 GiB, to spare the machine."""
        self.send_response_only(status)
        for name, value in dict(headers).items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.writelines(itertools.repeat(b" " * 2**20, 2048) if body is None else [body])

    def challenge(self, host):
        self.reply(401, headers={"WWW-Authenticate": f'Bearer realm="http://{host}/token"'})

    def do_GET(self):
        host, login = self.headers["Host"], self.headers.get("Authorization", "")
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        with open(sys.argv[1], "a", encoding="utf-8") as log:
            print(json.dumps([host, self.path, login + body]), file=log)
        if self.path == "/Plugin.Activate":
            self.reply(200, b'{"Implements": ["VolumeDriver"]}')
        elif self.path.startswith("/VolumeDriver."):
            self.reply(200, None)
        elif self.path.startswith("/token"):
            token = "t" * (70_000 if "long-token" in self.path else 8)
            self.reply(200, json.dumps({"token": token, "access_token": token}).encode())
        elif host == FLAKY and self.headers["User-Agent"].startswith("curl"):
            self.reply(503)
        elif host == RELATIVE:
            self.reply(307, headers={"Location": f"//{STORE}{self.path}"})
        elif host in (ALIAS, FLAKY) or (host == REGISTRY and login and "/blobs/" in self.path):
            self.reply(307, headers={"Location": f"http://{STORE}{self.path}"})
        elif not login and (host == REGISTRY or "/blobs/" not in self.path):
            self.challenge(host)
        else:
            self.serve(host, *self.path.split("/")[2:])

    do_HEAD = do_POST = do_PUT = do_GET

    def serve(self, host, fault, _kind="", wanted=""):
        digest = wanted if wanted in BLOBS else image(fault)
        content, media = BLOBS[digest]
        headers = {"Content-Type": media, "Docker-Content-Digest": digest}
        if fault == "expired" and host == STORE:
            self.challenge(host)
        elif fault == "loop":
            self.reply(307, headers={"Location": self.path})
        elif fault == "endless-error":
            self.reply(404, None)
        elif fault == "long-headers":
            self.reply(200, content, {f"X-{number}": "x" * 1000 for number in range(70)})
        else:
            endless = media.startswith(OCI + fault.removeprefix("endless-"))
            self.reply(200, None if endless else content, headers)


if __name__ == "__main__":
    for address in (REGISTRY, STORE, ALIAS, RELATIVE, FLAKY):
        ip, port = address.split(":")
        threading.Thread(target=ThreadingTCPServer((ip, int(port)), Handler).serve_forever).start()
    PLUGIN.parent.mkdir(parents=True, exist_ok=True)
    with ThreadingUnixStreamServer(str(PLUGIN), Handler) as plugin:
        print("ready", flush=True)
        plugin.serve_forever()
