#!/usr/bin/env python3
"""A registry on 127.0.0.1:5000 whose repositories are named after the shapes of their manifests.

Each image has the file /shape with that name, unless it has no layers.
"""
import bz2
import gzip
import json
import lzma
import struct
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import search_path  # noqa: F401
from registry import digest_of, tar_of

OCI, DOCKER = "application/vnd.oci.image.", "application/vnd.docker."
PLATFORM = {"os": "linux", "architecture": "amd64"}
BLOBS = {}


def zstd(data):
    """Returns a frame with one raw block (RFC 8878)."""
    block = struct.pack("<I", len(data) << 3 | 1)[:3]
    return struct.pack("<IBI", 0xFD2FB528, 0xA0, len(data)) + block + data


def zipped(data):
    return gzip.compress(data, mtime=0)


LAYERS = {"uncompressed": (bytes, OCI + "layer.v1.tar"),
          "zstd": (zstd, OCI + "layer.v1.tar+zstd"),
          "docker-zstd": (zstd, DOCKER + "image.rootfs.diff.tar.zstd"),
          "tar-named-gzip": (bytes, OCI + "layer.v1.tar+gzip"),
          "zstd-named-gzip": (zstd, OCI + "layer.v1.tar+gzip"),
          "xz-named-gzip": (lzma.compress, OCI + "layer.v1.tar+gzip"),
          "bzip2-named-gzip": (bz2.compress, OCI + "layer.v1.tar+gzip"),
          "gzip-named-tar": (zipped, OCI + "layer.v1.tar"),
          "docker-layer": (zipped, DOCKER + "image.rootfs.diff.tar.gzip"),
          "untyped-layer": (zipped, ""),
          "foreign": (zipped, OCI + "layer.nondistributable.v1.tar+gzip")}


def put(content, kind):
    content = content if isinstance(content, bytes) else json.dumps(content).encode()
    BLOBS[digest_of(content)] = content, kind
    return {"mediaType": kind, "digest": digest_of(content), "size": len(content)}


def index(*entries):
    return put({"schemaVersion": 2, "manifests": entries}, OCI + "index.v1+json")


def manifest(shape):
    tar = tar_of([("shape", shape.encode())])
    compress, kind = LAYERS.get(shape, (zipped, OCI + "layer.v1.tar+gzip"))
    layer = put(compress(tar), kind)
    layer["size"] += {"no-size": -layer["size"], "small-size": -9, "large-size": 9}.get(shape, 0)
    if shape == "foreign":
        layer["urls"] = ["http://127.0.0.1:9/layer"]
    count = {"no-layers": 0, "repeated-layer": 2}.get(shape, 1)
    config = put({**({} if shape == "bare-config" else PLATFORM),
                  "rootfs": {"type": "layers", "diff_ids": [digest_of(tar)] * count or None}},
                 "application/octet-stream" if shape == "octet-config" else OCI + "config.v1+json")
    config["size"] += shape == "config-size"
    return put({"schemaVersion": 2, "config": config, "layers": [layer] * count or None},
               OCI + "manifest.v1+json")


def top(shape):
    plain = manifest(shape)
    ours, other = {**plain, "platform": PLATFORM}, {"os": "linux", "architecture": "s390x"}
    return {"nested": index({**index(ours), "platform": PLATFORM}),
            "no-platform": index(plain),
            "sha512-sibling": index({**plain, "platform": other, "digest": "sha512:" + "0" * 128},
                                    ours)}.get(shape, plain)["digest"]


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def handle(self):
        if self.rfile.peek(1)[:1] == b"\x16":  # TLS
            self.wfile.write(b"HTTP/1.1 400 Bad Request\r\n\r\n")
        else:
            super().handle()

    def do_GET(self):
        parts = self.path.split("/")
        digest = parts[-1] if parts[-1] in BLOBS else top(parts[2])
        content, kind = BLOBS[digest]
        self.send_response(200)
        self.send_header("Content-Type", kind)
        self.send_header("Content-Length", len(content))
        self.send_header("Docker-Content-Digest", digest)
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(content)

    do_HEAD = do_GET


if __name__ == "__main__":
    server = ThreadingHTTPServer(("127.0.0.1", 5000), Handler)
    print("ready", flush=True)
    server.serve_forever()
