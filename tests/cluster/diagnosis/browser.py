"""Headless Chromium, driven through the DevTools protocol on a pipe.

The browser runs in a network namespace of the lab, so it can reach nothing else.
"""
import base64
import json
import os
import select
import shutil
import subprocess
import tempfile
import time

from lab import wait_until

ANSWER_SECONDS = 60  # Chromium starts slowly on a busy machine.
FLAGS = ("--headless", "--no-sandbox", "--no-zygote", "--disable-gpu", "--disable-dev-shm-usage",
         "--disable-background-networking", "--disable-component-update", "--disable-sync",
         "--disable-extensions", "--disable-breakpad", "--no-first-run", "--no-proxy-server",
         "--remote-debugging-pipe")
FINDINGS = "/api/findings"
KEY_CODES = {"Tab": 9, "Enter": 13, "Escape": 27, "ArrowRight": 39, "ArrowDown": 40}


def is_installed():
    return shutil.which("chromium") is not None


class Browser:
    """One tab. It records the URL of each request, and each error that the console would show."""

    def __init__(self, netns):
        self.profile = tempfile.mkdtemp(prefix="shoal-chromium-")
        # Chromium reads commands from descriptor 3, and answers on descriptor 4.
        self.process = subprocess.Popen(
            ["sh", "-c", 'exec "$@" 3<&0 4>&1 </dev/null >/dev/null 2>&1', "sh",
             "nsenter", f"--net={netns}", "chromium", *FLAGS, f"--user-data-dir={self.profile}"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            env={**os.environ, "HOME": self.profile, "TMPDIR": self.profile})
        self.unread, self.last_id, self.session = b"", 0, None
        self.requests, self.errors, self.substitute = [], [], None
        target = self.call("Target.createTarget", url="about:blank")["targetId"]
        self.session = self.call("Target.attachToTarget", targetId=target,
                                 flatten=True)["sessionId"]
        for domain in ("Page", "Runtime", "Log", "Network"):
            self.call(f"{domain}.enable")
        self.call("Emulation.setFocusEmulationEnabled", enabled=True)

    def close(self):
        """Chromium exits when its pipe closes."""
        self.process.stdin.close()
        try:
            self.process.wait(timeout=30)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
        self.process.stdout.close()
        shutil.rmtree(self.profile, ignore_errors=True)

    def send(self, method, **params):
        self.last_id += 1
        session = {"sessionId": self.session} if self.session else {}
        message = {"id": self.last_id, "method": method, "params": params, **session}
        self.process.stdin.write(json.dumps(message).encode() + b"\0")
        self.process.stdin.flush()
        return self.last_id

    def receive(self, deadline):
        while b"\0" not in self.unread:
            left = max(deadline - time.monotonic(), 0)
            if not select.select([self.process.stdout], [], [], left)[0]:
                raise AssertionError(f"Chromium did not answer within {ANSWER_SECONDS} s")
            more = os.read(self.process.stdout.fileno(), 1 << 20)
            if not more:
                raise AssertionError("Chromium has exited")
            self.unread += more
        message, self.unread = self.unread.split(b"\0", 1)
        return json.loads(message)

    def call(self, method, **params):
        sent = self.send(method, **params)
        deadline = time.monotonic() + ANSWER_SECONDS
        while (message := self.receive(deadline)).get("id") != sent:
            self.note(message.get("method"), message.get("params"))
        if "error" in message:
            raise AssertionError(f"{method}: {message['error']}")
        return message["result"]

    def note(self, event, params):
        if event == "Network.requestWillBeSent":
            self.requests.append(params["request"]["url"])
        elif event == "Log.entryAdded" and params["entry"]["level"] == "error":
            self.errors.append(params["entry"]["text"])
        elif event in ("Runtime.exceptionThrown", "Runtime.consoleAPICalled"):
            self.errors.append(json.dumps(params))
        elif event == "Page.javascriptDialogOpening":
            self.errors.append(f"a dialog opened: {params['message']}")
            self.send("Page.handleJavaScriptDialog", accept=False)
        elif event == "Fetch.requestPaused":
            document = [] if params["request"]["url"].endswith(FINDINGS) else self.substitute
            self.send("Fetch.fulfillRequest", requestId=params["requestId"], responseCode=200,
                      body=base64.b64encode(json.dumps(document).encode()).decode())

    def answer_with(self, pattern, document):
        """Answers the requests that match with this JSON, until `Fetch.disable` is called.

        The findings about the real cluster would not fit it, so the page gets none.
        """
        self.substitute = document
        self.call("Fetch.enable",
                  patterns=[{"urlPattern": pattern}, {"urlPattern": f"*{FINDINGS}"}])

    def emulate(self, width=1440, height=900, scheme="light"):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height,
                  deviceScaleFactor=1, mobile=False)
        self.call("Emulation.setEmulatedMedia",
                  features=[{"name": "prefers-color-scheme", "value": scheme}])

    def open(self, url):
        # A URL that differs only in its fragment would not load the page again.
        self.call("Page.navigate", url="about:blank")
        self.call("Page.navigate", url=url)
        self.wait_for("location.protocol == 'http:' && document.readyState == 'complete'")

    def evaluate(self, expression):
        answer = self.call("Runtime.evaluate", expression=expression, returnByValue=True,
                           awaitPromise=True)
        if "exceptionDetails" in answer:
            raise AssertionError(f"{expression}: {answer['exceptionDetails']}")
        return answer["result"].get("value")

    def wait_for(self, expression):
        try:
            return wait_until(lambda: self.evaluate(expression), expression, ANSWER_SECONDS)
        except AssertionError as error:
            raise AssertionError(f"{error}; the console shows {self.errors[-5:]}") from None

    def each(self, selector, expression="e.textContent"):
        """Returns the expression's value for each element `e` that matches."""
        return self.evaluate(
            f"[...document.querySelectorAll({json.dumps(selector)})].map(e => ({expression}))")

    def text(self, selector):
        return "\n".join(self.each(selector))

    def wait_for_text(self, selector, wanted):
        try:
            wait_until(lambda: wanted in self.text(selector), "", ANSWER_SECONDS)
        except AssertionError:
            raise AssertionError(f"no {wanted!r} in {selector}: {self.text(selector)!r}") from None

    def click(self, selector):
        """Clicks where the element is, so the click misses if something covers the element."""
        x, y = self.each(selector, "e.scrollIntoView({block: 'nearest'}), (b => "
                         "[b.x + b.width / 2, b.y + b.height / 2])(e.getBoundingClientRect())")[0]
        for kind in ("mousePressed", "mouseReleased"):
            self.call("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=1)

    def fill(self, selector, text):
        self.each(selector, "e.focus(), e.select()")
        self.call("Input.insertText", text=text)

    def press(self, key):
        for kind in ("keyDown", "keyUp"):
            self.call("Input.dispatchKeyEvent", type=kind, key=key,
                      windowsVirtualKeyCode=KEY_CODES[key], text="\r" if key == "Enter" else "")

    def screenshot(self):
        """Returns a PNG."""
        return base64.b64decode(self.call("Page.captureScreenshot")["data"])
