"""Delay, loss and a rate limit on a machine's link, in both directions.

netem runs in the machine, because Debian's kernels have it and the outer kernel may not. Received
packets pass through an ifb device, before the filters of Shoal's fast path see them.
"""
import re

from failure import Misuse

DECIMAL = r"(\d{1,6}(?:\.\d{1,3})?)"
# The units of each option, its range in the base unit, and that range in words.
OPTIONS: dict[str, tuple[dict[str, float], float, float, str]] = {
    "--delay": ({"ms": 1e-3, "s": 1}, 0, 60, "a time up to 60s, such as 100ms"),
    "--loss": ({"%": 1}, 0, 100, "a percentage, such as 5%"),
    "--rate": ({"kbit": 1, "mbit": 1e3, "gbit": 1e6}, 1, 1e8,
               "a rate from 1kbit to 100gbit, such as 10mbit")}
HEAL = """
[ -e /sys/class/net/impair ] || exit 0
tc filter del dev eth0 ingress pref 1 protocol all handle 1 matchall 2>/dev/null || :
! tc qdisc show dev eth0 root | grep -q netem || tc qdisc del dev eth0 root
ip link del impair
"""
IMPAIR = """
modprobe ifb numifbs=0
ip link add impair up type ifb
tc qdisc add dev impair root netem "$@"
tc qdisc replace dev eth0 root netem "$@"
tc qdisc show dev eth0 | grep -q clsact || tc qdisc add dev eth0 clsact
tc filter add dev eth0 ingress pref 1 protocol all handle 1 matchall \\
  action mirred egress redirect dev impair
"""


def netem_arguments(values: dict[str, str]) -> list[str]:
    if not values:
        raise Misuse("impair expects --delay, --loss or --rate")
    words = []
    for option, text in values.items():
        units, least, most, expected = OPTIONS[option]
        found = re.fullmatch(f"{DECIMAL}({'|'.join(units)})", text, re.ASCII)
        if not found or not least <= float(found[1]) * units[found[2]] <= most:
            raise Misuse(f'invalid {option} "{text}": expected {expected}')
        words += [option.removeprefix("--"), text]
    return words
