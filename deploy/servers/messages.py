"""Progress and failures, as the user sees them."""
import re
import time
from collections.abc import Callable

SILENT_SECONDS = 10


class Failure(Exception):
    """Its message is for the user."""


class Transient(Failure):
    """A failure that can pass without the user's help."""


def printable(text: str) -> str:
    return re.sub(r"[\x00-\x08\x0b-\x1f\x7f-\x9f]", "", text)


def say(text: str) -> None:
    print(printable(text), flush=True)


def retry(step: Callable[[], None], seconds: int) -> None:
    begun, reported = time.monotonic(), False
    while True:
        try:
            return step()
        except Transient as failure:
            elapsed = time.monotonic() - begun
            if elapsed > seconds:
                raise
            if elapsed > SILENT_SECONDS and not reported:
                say(f"{failure} (trying again for up to {seconds - elapsed:.0f} s)")
                reported = True
            time.sleep(1)
