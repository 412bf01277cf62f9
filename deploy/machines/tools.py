"""Runs programs of the outer machine, and work on several machines at the same time."""
import contextlib
import fcntl
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any, TypeVar

from failure import Failure

SOURCE = Path(__file__).resolve().parents[2]
SLOW_SECONDS = 3600  # for downloading or unpacking a few hundred packages on a busy machine
Item = TypeVar("Item")
Result = TypeVar("Result")


def say(text: str) -> None:
    """Reports progress."""
    print(text, file=sys.stderr, flush=True)


def exit_on_signals() -> None:
    """From now on, SIGTERM and SIGHUP unwind the stack, so that a command can clean up."""
    def interrupt(*_: object) -> None:
        for number in numbers:  # `timeout` sends two, and the second would end the cleanup.
            signal.signal(number, lambda *_: None)
        sys.exit("vm: interrupted")

    numbers = (signal.SIGTERM, signal.SIGHUP)
    for number in numbers:
        signal.signal(number, interrupt)


def run(*command: object, **options: Any) -> str:
    """Returns the output of a command that must succeed."""
    words = [str(word) for word in command]
    try:
        done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              errors="replace", timeout=SLOW_SECONDS, check=False, **options)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise Failure(f"cannot run {words[0]}: {error}") from None
    if done.returncode:
        last_lines = "\n".join((done.stdout + done.stderr).splitlines()[-20:])
        raise Failure(f"{' '.join(words)} exited with code {done.returncode}:\n{last_lines}")
    return str(done.stdout)


@contextlib.contextmanager
def locked(path: Path) -> Iterator[None]:
    """Excludes the other commands that lock this file or directory."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)


def in_parallel(work: Callable[[Item], Result], items: Iterable[Item]) -> list[Result]:
    """Raises the failures when all work has ended. An interrupt does not wait for the threads."""
    results: dict[int, Result] = {}
    errors: dict[int, Exception] = {}

    def attempt(index: int, item: Item) -> None:
        try:
            results[index] = work(item)
        except Exception as error:  # The caller's thread raises it.
            errors[index] = error

    threads = [threading.Thread(target=attempt, args=pair, daemon=True)
               for pair in enumerate(items)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    for error in errors.values():
        if not isinstance(error, Failure):
            raise error
    if errors:
        raise Failure("\n".join(str(errors[index]) for index in sorted(errors)))
    return [results[index] for index in sorted(results)]
