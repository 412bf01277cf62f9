"""An unreliable, metered proxy on 127.0.0.1:5001 for the registry on 127.0.0.1:5000.

usage: registry_proxy.py DIRECTORY

Each request adds a line `METHOD PATH` to DIRECTORY/requests. DIRECTORY/logins gets the host of
each request with credentials, and DIRECTORY/ranges each Range. Other files there steer the proxy:

    cut       The proxy removes it, and breaks the download of a blob above 100 kB halfway.
    short     Every such download breaks halfway.
    range     A request with a Range header has the status in the file. 200 ignores the header.
    busy      A request for a blob above 100 kB has status 429. The proxy takes the first line out
              of the file, and sends it as Retry-After.
    hold      While it exists, such a download pauses halfway, and the proxy creates `held`.
    damage    Such a blob has a wrong byte.
    spent     A GET or PUT of a manifest has status 429, as when Docker Hub's quota is used up.
    no-head   A HEAD request has status 405.
    away      Once `cut` is gone, every request has status 503.
    password  A request needs a password. If the file names a host, blobs are redirected to it.
    storage   Blobs are redirected to the host or origin in the file, which needs no login.
    upload    The answer to the method in the file names localhost:5001 for the rest of an upload.
    tokens    As on Docker Hub, a request needs a bearer token, and blobs are redirected to another
              host, which refuses a request that carries the token. If the file is not empty, only
              the login USER:PASSWORD in it gets a token. A token is valid for two requests of curl.
    basic     With `tokens`, the challenge offers Basic before Bearer, and a password works too.
    hiccup    The proxy removes it, and answers an upload of skopeo with status 503.
    realm     The token service is at the SCHEME://HOST:PORT in the file.

It also serves as an HTTP proxy, and then sends the requests for every host to the same registry.
"""
import base64
import http.client
import itertools
import json
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

DIRECTORY = Path(sys.argv[1])
CHALLENGE = 'Bearer realm="{}/token",service="test"'
serials, uses_left = itertools.count(), {}


def steered(name):
    return (DIRECTORY / name).exists()


def text_of(name):
    return (DIRECTORY / name).read_text() if steered(name) else ""


def note(name, *words):
    with open(DIRECTORY / name, "a", encoding="ascii") as log:
        print(*words, file=log)


class Handler(BaseHTTPRequestHandler):
    def handle(self):
        if self.connection.recv(1, 2) == b"\x16":  # The client tries TLS first.
            self.connection.recv(65536)
            self.wfile.write(b"HTTP/1.0 400 Bad Request\r\n\r\n")
        else:
            super().handle()

    def answer(self, status, document=None, **headers):
        body = json.dumps(document or {}).encode()
        self.send_response_only(status)
        for name, value in {"Content_Length": len(body), "Content_Type": "application/json",
                            **headers}.items():
            self.send_header(name.replace("_", "-"), str(value))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def issue_token(self):
        login = (DIRECTORY / "tokens").read_bytes()
        if login and self.headers["Authorization"] != "Basic " + base64.b64encode(login).decode():
            return self.answer(401)
        token = f"t{next(serials)}"
        uses_left[f"Bearer {token}"] = 2 if "curl" in self.headers["User-Agent"] else 1000
        return self.answer(200, {"token": token})

    def do_GET(self):
        if self.path.startswith("http://"):
            self.path = "/" + self.path.split("/", 3)[3]
        token = self.headers["Authorization"]
        if token == "Basic Og==":  # Without a login, skopeo sends an empty name and password.
            token = None
        if token:
            note("logins", self.headers["Host"])
        if steered("away") and not steered("cut"):
            return self.answer(503)
        is_open = steered("storage") and self.path.startswith("/storage/")
        if steered("password") and not token and not is_open:
            return self.answer(401, WWW_Authenticate='Basic realm="test"')
        if self.path.startswith("/token"):
            return self.issue_token()
        if self.path.startswith("/storage/"):
            return self.answer(400) if token else self.forward(self.path.removeprefix("/storage"))
        if steered("tokens") and not (steered("basic") and (token or "").startswith("Basic ")):
            if uses_left.get(token, 0) <= 0:
                realm = text_of("realm") or "http://127.0.0.1:5001"
                basic = 'Basic realm="test", ' if steered("basic") else ""
                return self.answer(401, WWW_Authenticate=basic + CHALLENGE.format(realm))
            uses_left[token] -= 1
        note("requests", self.command, self.path)
        storage = text_of("storage") or ("localhost:5001" if steered("tokens") else "")
        storage = storage or text_of("password")
        if storage and "/blobs/sha256" in self.path:
            origin = storage if "://" in storage else f"http://{storage}"
            return self.answer(307, Location=f"{origin}/storage{self.path}")
        if self.command == "HEAD" and steered("no-head"):
            return self.answer(405)
        if self.command in ("GET", "PUT") and "/manifests/" in self.path and steered("spent"):
            return self.answer(429, {"errors": [{"code": "TOOMANYREQUESTS",
                                                 "message": "the quota is used up"}]})
        return self.forward(self.path)

    do_HEAD = do_POST = do_PATCH = do_PUT = do_GET

    def body(self):
        if "Transfer-Encoding" not in self.headers:
            return self.rfile.read(int(self.headers.get("Content-Length", 0)))
        chunks = []
        while chunk := self.rfile.read(int(self.rfile.readline(), 16) + 2)[:-2]:
            chunks.append(chunk)
        return b"".join(chunks)

    def forward(self, path):
        registry = http.client.HTTPConnection("127.0.0.1", 5000)
        headers = {key: ", ".join(self.headers.get_all(key)) for key in self.headers}
        if steered("range") and headers.pop("Range", None):
            if (status := int((DIRECTORY / "range").read_text())) != 200:
                self.answer(status)
                return
        if "Range" in headers:
            note("ranges", headers["Range"])
        headers.pop("Transfer-Encoding", None)
        upload = self.body()
        if steered("hiccup") and upload and "curl" not in self.headers["User-Agent"]:
            (DIRECTORY / "hiccup").unlink()
            self.answer(503)
            return
        registry.request(self.command, path, upload or None, headers)
        answer = registry.getresponse()
        body = answer.read()
        delays = (DIRECTORY / "busy").read_text().splitlines() if steered("busy") else []
        if delays and len(body) > 100_000:
            (DIRECTORY / "busy").write_text("\n".join(delays[1:]))
            self.answer(429, Retry_After=delays[0])
            return
        self.send_response_only(answer.status)
        for name, value in answer.getheaders():
            elsewhere = name == "Location" and text_of("upload") == self.command
            self.send_header(name, value.replace("127.0.0.1", "localhost") if elsewhere else value)
        self.end_headers()
        self.wfile.write(body[:len(body) // 2])
        if len(body) > 100_000:
            if steered("short"):
                return
            if steered("cut"):
                (DIRECTORY / "cut").unlink()
                return
            while steered("hold"):
                (DIRECTORY / "held").touch()
                time.sleep(0.05)
            if steered("damage"):
                body = body[:-1] + bytes([body[-1] ^ 1])
        self.wfile.write(body[len(body) // 2:])

    def log_message(self, *_):
        pass


ThreadingHTTPServer(("127.0.0.1", 5001), Handler).serve_forever()
