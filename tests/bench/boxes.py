"""A lab whose hosts run containers, of an image "box" made of Debian's busybox."""

import contextlib
import json
import os
import pathlib
import re
import sys
import tempfile

from measure import LAB, REPO, run

sys.path.append(str(REPO / "tests" / "cluster"))
import search_path  # noqa: E402, F401
from containers import Containerd, root_file_system  # noqa: E402


def host(number, *command, **options):
    return run(LAB, "exec", f"h{number}", "--", *command, **options)


def environment(number):
    return dict(re.findall(r"^(\w+)=(.*)$", run(LAB, "env", f"h{number}"), re.M))


@contextlib.contextmanager
def lab(hosts):
    """Gives the socket of its containerd."""
    run(LAB, "down", check=False)
    with contextlib.ExitStack() as stack:
        containerd = Containerd()
        stack.callback(containerd.stop)
        os.environ["SHOAL_LAB_CONTAINERD"] = str(containerd.socket)
        stack.callback(run, LAB, "down", check=False)
        run(LAB, "up", hosts)
        files = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        root_file_system(files / "root.tar")
        for number in range(1, hosts + 1):
            host(number, "shoal", "import", "-c", 'CMD ["sh"]', files / "root.tar", "box")
        yield containerd.socket


def processes(number):
    """Of the containers that run on a host: name and process."""
    ids = host(number, "shoal", "ps", "-q", "--no-trunc").split()
    rows = json.loads(host(number, "shoal", "inspect", *ids)) if ids else []
    return {row["Name"].lstrip("/"): row["State"]["Pid"] for row in rows}
