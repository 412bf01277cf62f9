"""Connects the caller's input and output to a command in a machine: `exec` and `shell`."""
import os
import signal
import sys
import termios
import tty
from typing import Any, NoReturn

from caller import GONE
from machine import Machine

STDIN = 0


def show(kind: bytes, data: bytes) -> None:
    stream = 1 if kind == b"o" else 2
    while data:
        data = data[os.write(stream, data):]


def execute(machine: Machine, request: dict[str, Any]) -> NoReturn:
    call = machine.call()
    saved = termios.tcgetattr(STDIN) if "terminal" in request else None
    try:
        if saved:  # SIGTERM and SIGHUP end this process, and with it the shell.
            for number in (signal.SIGTERM, signal.SIGHUP):
                signal.signal(number, lambda number, _: sys.exit(128 + number))
            call.pass_on(signal.SIGWINCH)
            tty.setraw(STDIN, termios.TCSANOW)
        else:
            call.pass_on(signal.SIGTERM, signal.SIGINT, signal.SIGHUP)
        call.begin(request)
        call.forward(STDIN)
        code = call.finish(show)
    finally:
        if saved:
            termios.tcsetattr(STDIN, termios.TCSADRAIN, saved)
    if code == GONE and not machine.pid():
        print(f"vm: {machine.name} powered off during the command", file=sys.stderr)
    sys.stderr.flush()
    os._exit(code)  # The thread that waits for input cannot be ended.


def shell(machine: Machine) -> NoReturn:
    """Without a terminal, the shell runs the commands on its input, as with ssh."""
    request: dict[str, Any] = {"command": ["bash"], "directory": "/root"}
    if os.isatty(STDIN):
        request["command"] = ["env", f"TERM={os.environ.get('TERM', 'vt100')}", "bash"]
        request["terminal"] = list(os.get_terminal_size(STDIN))
    execute(machine, request)
