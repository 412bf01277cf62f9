"""Turns the arguments of `cut` and `heal` into cuts, and cuts into lines of `status`."""
from collections.abc import Iterable

from fabric import Cut
from failure import Failure, Misuse


def sides(words: list[str]) -> tuple[list[str], list[str]]:
    """The second side is empty if the command names none."""
    groups = [word.split(",") for word in words]
    if not groups or (len(groups) > 2 and any(len(group) > 1 for group in groups)):
        raise Misuse("expected: cut hI [hJ...], or cut GROUP [GROUP] as in: cut h1,h2 h3")
    first, second = groups[0], [name for group in groups[1:] for name in group]
    if both := sorted(set(first) & set(second)):
        raise Misuse(f"cannot cut {both[0]} from itself")
    return first, second


def between(first: list[str], second: list[str], everyone: list[str], one_way: bool) -> set[Cut]:
    if len(first) == 1 and not second and not one_way:
        return {("alone", first[0])}
    second = second or [name for name in everyone if name not in first]
    if not second:
        raise Failure(f"cannot cut {','.join(first)} from the other machines: there are none")
    pairs = {(one, other) for one in first for other in second}
    if one_way:
        return {("one_way", *pair) for pair in pairs}
    return {("apart", *ends) for pair in pairs for ends in (pair, pair[::-1])}


def without(cuts: Iterable[Cut], names: Iterable[str]) -> set[Cut]:
    healed = set(names)
    return {cut for cut in cuts if healed.isdisjoint(cut[1:])}


def described(cuts: Iterable[Cut]) -> list[tuple[str, str, str]]:
    """The kind, the host and the peer of each. A pair that is cut both ways appears once."""
    return [("cut-one-way" if kind == "one_way" else "cut", host, "".join(peer))
            for kind, host, *peer in sorted(cuts) if kind != "apart" or host < peer[0]]
