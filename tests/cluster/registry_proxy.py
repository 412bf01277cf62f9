"""An unreliable proxy on 127.0.0.1:5001 for the registry on 127.0.0.1:5000.

usage: registry_proxy.py DIRECTORY

Files in DIRECTORY steer the downloads of blobs above 100 kB. If `cut` exists, the proxy removes it
and breaks the connection halfway. While `hold` exists, the proxy pauses halfway and creates `held`.
"""
import http.client
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

DIRECTORY = Path(sys.argv[1])


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        registry = http.client.HTTPConnection("127.0.0.1", 5000)
        headers = {key: ", ".join(self.headers.get_all(key)) for key in self.headers}
        registry.request("GET", self.path, headers=headers)
        answer = registry.getresponse()
        body = answer.read()
        self.send_response_only(answer.status)
        for header in answer.getheaders():
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(body[:len(body) // 2])
        if len(body) > 100_000:
            if (DIRECTORY / "cut").exists():
                (DIRECTORY / "cut").unlink()
                return
            while (DIRECTORY / "hold").exists():
                (DIRECTORY / "held").touch()
                time.sleep(0.05)
        self.wfile.write(body[len(body) // 2:])


ThreadingHTTPServer(("127.0.0.1", 5001), Handler).serve_forever()
