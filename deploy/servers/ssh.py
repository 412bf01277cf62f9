"""Runs shell scripts on a host as root."""
from __future__ import annotations

import contextlib
import io
import re
import shlex
import subprocess
import tarfile
import tempfile
import threading
from collections.abc import Iterable
from typing import IO, Any

from .messages import Failure, Transient, say

COMMAND_SECONDS = 300
HEARTBEAT_SECONDS = 10
MAX_REFUSAL_LENGTH = 2000
SSH_FAILED = 255
SSH_REFUSED = "Permission denied|Host key verification failed|Too many authentication failures"


def archive(files: Iterable[tuple[tarfile.TarInfo, bytes]]) -> bytes:
    """gzip's checksum lets the host notice an incomplete transfer."""
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w:gz", compresslevel=3) as tar:
        for entry, data in files:
            entry.size = len(data)
            tar.addfile(entry, io.BytesIO(data))
    return buffer.getvalue()


def feed(pipe: IO[bytes], data: bytes, heartbeat_until: threading.Event | None) -> None:
    with contextlib.suppress(BrokenPipeError), pipe:
        pipe.write(data)
        pipe.flush()
        while heartbeat_until and not heartbeat_until.wait(HEARTBEAT_SECONDS):
            pipe.write(b"\n")
            pipe.flush()


class Connection:
    def __init__(self, name: str, sockets: str) -> None:
        self.name = name
        # One connection serves all commands, so ssh asks for a password or a host key only once.
        self.ssh = ["ssh", "-T", "-oConnectTimeout=30", "-oServerAliveInterval=20",
                    "-oControlMaster=auto", "-oControlPersist=600", f"-oControlPath={sockets}/%C"]
        self.sudo: list[str] = []
        self.address = ""

    def log_in(self) -> None:
        code, output, errors = self.attempt('echo "$(id -u) $SSH_CONNECTION"')
        printed = output.decode(errors="replace").strip()
        if code:  # A cloud image refuses root by printing which user to log in as.
            words = f"{errors}\n{printed}".strip()[-MAX_REFUSAL_LENGTH:]
            raise Failure(f"{self.name} refused the login: {words or f'exit code {code}'}")
        user, *connection = printed.split() or [""]
        if not user.isdigit():
            raise Failure(f"the shell of {self.name} prints text at its start: silence it")
        self.address = "".join(connection[2:3])
        self.sudo = [] if user == "0" else ["sudo", "-n"]
        code, _, errors = self.attempt("true")
        if code:
            raise Failure(f"{self.name} cannot use sudo without a password ({errors}): log in as "
                          "root, or install sudo and give the user NOPASSWD")

    def _read_errors(self, pipe: IO[bytes], show_all: bool, kept: list[str]) -> None:
        for data in pipe:
            # Only the last state of a progress display is of interest.
            line = data.decode(errors="replace").rstrip().rpartition("\r")[2]
            if show_all or line.startswith("waiting up to "):
                say(f"{self.name}: {line}")
            else:
                kept.append(line)

    def attempt(self, script: str, *arguments: str, data: bytes = b"",
                seconds: int = COMMAND_SECONDS, attended: bool = False) -> tuple[int, bytes, str]:
        """An attended script's stderr is shown, and heartbeats follow the data on its stdin."""
        command = shlex.join([*self.sudo, "sh", "-ec", script, "sh", *arguments])
        lines: list[str] = []
        ended = threading.Event()
        with tempfile.TemporaryFile() as output:
            ssh = subprocess.Popen([*self.ssh, "--", self.name, command], stdin=subprocess.PIPE,
                                   stdout=output, stderr=subprocess.PIPE)
            threads = [threading.Thread(target=feed, daemon=True,
                                        args=(ssh.stdin, data, ended if attended else None)),
                       threading.Thread(target=self._read_errors, daemon=True,
                                        args=(ssh.stderr, attended, lines))]
            for thread in threads:
                thread.start()
            try:
                code = ssh.wait(seconds)
            except subprocess.TimeoutExpired:
                raise Transient(f"{self.name} did not finish a command in {seconds} s") from None
            finally:
                ended.set()
                ssh.kill()
                for thread in threads:
                    thread.join(5)  # The shared connection may keep the pipes open.
            errors = "\n".join(lines).strip()
            if code == SSH_FAILED:
                raise (Failure if re.search(SSH_REFUSED, errors) else Transient)(
                    f"cannot reach {self.name} over SSH: {errors or 'the connection ended'}")
            output.seek(0)
            return code, output.read(), errors

    def run(self, script: str, *arguments: str, transient: tuple[int, ...] = (),
            **options: Any) -> str:
        """`transient` lists the exit codes of failures that can pass."""
        code, output, errors = self.attempt(script, *arguments, **options)
        if code:
            raise (Transient if code in transient else Failure)(
                f"{self.name}: {errors or f'a command exited with {code}'}")
        return output.decode(errors="replace").strip()

    def read_values(self, script: str, *arguments: str, **options: Any) -> dict[str, str]:
        """Runs a script that prints lines of KEY=VALUE."""
        lines = self.run(script, *arguments, **options).splitlines()
        return dict(line.partition("=")[::2] for line in lines)
