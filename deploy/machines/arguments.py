"""Parses the arguments of deploy/vm's commands."""
import re
from collections.abc import Collection

from failure import Misuse


def split(arguments: list[str], switches: Collection[str] = (),
          valued: Collection[str] = ()) -> tuple[list[str], list[tuple[str, str]]]:
    """Returns the plain words, and the options with their values in the given order."""
    words, options, rest = [], [], list(arguments)
    while rest:
        word = rest.pop(0)
        option, equals, value = word.partition("=")
        if word in switches:
            options.append((word, ""))
        elif option in valued:
            if not equals and rest:
                value = rest.pop(0)
            if not value:
                raise Misuse(f"{option} expects a value")
            options.append((option, value))
        elif word.startswith("-"):
            raise Misuse(f'unknown option "{word}"')
        else:
            words.append(word)
    return words, options


def number(text: str, most: int, what: str, least: int = 1) -> int:
    if not re.fullmatch(r"[0-9]{1,9}", text) or not least <= int(text) <= most:
        raise Misuse(f"{what} expects a number from {least} to {most}" +
                     (f', not "{text}"' if text else ""))
    return int(text)


def mebibytes(text: str, least: int, most: int, what: str) -> int:
    found = re.fullmatch(r"([0-9]{1,9}(?:\.[0-9]+)?)([MG])(?:i?B)?", text, re.IGNORECASE)
    size = int(float(found[1]) * (1024 if found[2] in "gG" else 1)) if found else 0
    if not least <= size <= most:
        raise Misuse(f'invalid {what} "{text}": expected a size from {least}M to {most}M, such as '
                     "2G")
    return size
