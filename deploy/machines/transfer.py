"""Copies files between the outer machine and a machine, as `cp -R` does, by way of an archive."""
import re
import subprocess
import tempfile
from typing import IO

from cluster import Cluster
from failure import Failure, Misuse
from machine import Machine
from tools import SLOW_SECONDS

# Both scripts run on either side, and take the path as $1.
PACK = """
ls -d -- "$1" >/dev/null
exec tar --create --file=- --directory="$(dirname -- "$1")" --no-unquote \\
  --add-file="$(basename -- "$1")"
"""
# The archive is unpacked into an empty directory below $3, so its names and links cannot lead
# elsewhere, and an incomplete one changes nothing. The copy gets no setuid bits.
UNPACK = """
work=$(mktemp -d -p "$3")
trap 'rm -rf "$work"' EXIT
mkdir "$work/files"
tar --extract --file=- --directory="$work/files" --no-same-owner --no-same-permissions \\
  --warning=no-timestamp
cp -R --preserve=mode,timestamps -- "$work/files/$(basename -- "$2")" "$1"
[ "$3" != /var/lib ] || sync  # The copy survives a power cut.
"""


def locate(cluster: Cluster, word: str) -> tuple[Machine | None, str]:
    """A relative path in a machine starts at /root, as with scp."""
    if found := re.fullmatch(r"(h\d+):(.*)", word, re.DOTALL):
        path = found[2] if found[2].startswith("/") else f"/root/{found[2]}"
        return cluster.machine(found[1]), path
    return None, word


def run_script(machine: Machine | None, script: str, *arguments: str,
               source: IO[bytes] | None = None, sink: IO[bytes] | None = None) -> None:
    command = ["sh", "-ec", script, "sh", *arguments]
    if machine:
        machine.must(*command, source=source, sink=sink, seconds=SLOW_SECONDS)
        return
    done = subprocess.run(command, stdin=source or subprocess.DEVNULL, stdout=sink,
                          stderr=subprocess.PIPE, timeout=SLOW_SECONDS, check=False)
    if done.returncode:
        raise Failure(done.stderr.decode(errors="replace").strip())


def copy(cluster: Cluster, arguments: list[str]) -> None:
    if len(arguments) != 2 or not all(arguments):
        raise Misuse("expected: cp PATH hI:PATH, or cp hI:PATH PATH")
    (origin, source), (target, destination) = (locate(cluster, word) for word in arguments)
    if not origin and not target:
        raise Misuse("cp expects a machine before one of the paths, as in h1:/root")
    if source.rstrip("/").rpartition("/")[2] in ("", ".."):
        raise Misuse(f'cannot copy "{source}": expected a path that ends with a name')
    with tempfile.TemporaryFile(dir="/var/tmp") as archive:
        run_script(origin, PACK, source, sink=archive)
        archive.seek(0)
        # In a light machine, only /var/lib and /root are on the disk.
        run_script(target, UNPACK, destination, source, "/var/lib" if target else "/var/tmp",
                   source=archive)
