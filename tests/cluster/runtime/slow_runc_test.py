#!/usr/bin/env python3
"""On an overloaded host, runc can take longer than the daemon waits for other containerd calls."""
import os
import shutil
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

import search_path  # noqa: F401
from containers import main
from one_host import OneHostTest

DELAY_SECONDS = 32  # This is just over Containerd::kCallTime.
# A file named COMMAND.CONTAINER beside this script delays that command once.
SLOW_RUNC = """#!/bin/sh
for container; do :; done
for word; do
  case $word in
    create | start | delete) rm "${{0%/*}}/$word.$container" 2>/dev/null && sleep {seconds} ;;
  esac
done
exec {runc} "$@"
"""


class SlowRunc(OneHostTest):
    JOIN = False

    @classmethod
    def setUpClass(cls):
        # /tmp may be mounted with noexec.
        cls.delays = Path(cls.enterClassContext(tempfile.TemporaryDirectory(dir="/var/lib")))
        script = cls.delays / "runc"
        script.write_text(SLOW_RUNC.format(seconds=DELAY_SECONDS, runc=shutil.which("runc")))
        script.chmod(0o755)
        cls.enterClassContext(
            mock.patch.dict(os.environ, PATH=f"{cls.delays}:{os.environ['PATH']}"))
        super().setUpClass()

    def run_with_slow(self, command):
        container = self.create(command, "--network", "none", command=("sh", "-c", "exit 7"))
        delay = self.delays / f"{command}.{container}"
        delay.touch()
        self.lab.on("h1", "shoal", "--timeout", "120", "start", container, timeout=150)
        self.assertEqual(self.lab.on("h1", "shoal", "wait", container, timeout=150).stdout, "7\n")
        self.assertFalse(delay.exists(), "runc was not delayed")

    def test_no_call_is_abandoned(self):
        with ThreadPoolExecutor() as pool:
            runs = {command: pool.submit(self.run_with_slow, command)
                    for command in ("create", "start", "delete")}
        for command, run in runs.items():
            with self.subTest(command):
                run.result()
        self.assertEqual(self.ctr("task", "ls", "-q"), "")
        log = Path(self.lab.env("h1")["LOG"]).read_text()
        self.assertNotIn("cannot delete a container's containerd task", log)


if __name__ == "__main__":
    main()
