"""Shoal and Docker as container engines on one host each, for the benchmarks that compare them.

If SHOAL_BASELINE_BIN_DIR names the programs of another build of Shoal, that build takes part as the
engine "baseline". Each Shoal has a lab and a containerd of its own.
"""

import contextlib
import json
import os
import pathlib
import re
import tempfile
from collections.abc import Iterator

import boxes  # noqa: F401 (It adds the fixtures of tests/cluster to the search path.)
import docker_programs
from containers import WITHOUT_UNIFIED_CGROUP, Containerd, root_file_system
from dockerd import Dockerd
from measure import LAB, Series, program, ratio, run, verdict_row

HEADER = ("| what | Shoal | peer | ratio | bar | |", "|---|---|---|---|---|---|")
CRUN_CONFIG = 'runtimes = {crun = {path = "crun"}}\ndefault-runtime = "crun"\n'


def lab_host(variables: dict[str, str]) -> dict[str, str]:
    return dict(re.findall(r"^(\w+)=(.*)$", run(LAB, "env", "h1", env=variables), re.M))


class Engine:
    """A command line, with the daemon and the containerd behind it."""

    def __init__(self, client: tuple, docker_socket: str, daemon: int, containerd: int) -> None:
        self.client, self.docker_socket = client, docker_socket
        self.daemon, self.containerd = daemon, containerd
        # Only Shoal has these two: the environment for deploy/lab, and containerd's socket.
        self.lab_variables: dict[str, str] = {}
        self.containerd_socket = ""

    def processes(self) -> list[int]:
        """Returns the daemon, and shoal-dataplane, which runs only while a network is in use."""
        if not self.lab_variables:
            return [self.daemon]
        return [self.daemon, int(lab_host(self.lab_variables)["DATA_PLANE"])]

    def start(self, name: str, *flags: str) -> tuple[str, int]:
        """Starts a container, and returns its ID and its process ID."""
        run(*self.client, "run", "-d", "--name", name, *flags, "box", "sleep", "1000000")
        container = json.loads(run(*self.client, "inspect", name))[0]
        return container["Id"], container["State"]["Pid"]

    def remove(self, name: str) -> None:
        run(*self.client, "rm", "-f", name, check=False)


@contextlib.contextmanager
def shoal_engine(lab_suffix: str, programs: str, files: pathlib.Path,
                 crun: bool = False) -> Iterator[Engine]:
    with contextlib.ExitStack() as stack:
        containerd = Containerd(*(WITHOUT_UNIFIED_CGROUP if crun else ()))
        stack.callback(containerd.stop)
        variables = {**os.environ, "SHOAL_LAB": os.environ.get("SHOAL_LAB", "")[:11] + lab_suffix,
                     "SHOAL_BIN_DIR": programs, "SHOAL_LAB_CONTAINERD": str(containerd.socket)}
        if crun:
            (files / "crun.toml").write_text(CRUN_CONFIG)
            variables["SHOAL_LAB_CONFIG"] = str(files / "crun.toml")
        run(LAB, "down", check=False, env=variables)
        stack.callback(run, LAB, "down", check=False, env=variables)
        run(LAB, "up", 1, env=variables)
        host = lab_host(variables)
        engine = Engine((f"{programs}/shoal", "--socket", host["SOCKET"]), host["DOCKER_SOCKET"],
                        int(host["PID"]), containerd.process.pid)
        engine.lab_variables, engine.containerd_socket = variables, str(containerd.socket)
        yield engine


@contextlib.contextmanager
def docker_engine(files: pathlib.Path) -> Iterator[Engine]:
    with contextlib.ExitStack() as stack:
        dockerd = Dockerd(docker_programs.directory())
        stack.callback(dockerd.stop)
        dockerd.wait()
        client = (docker_programs.client(), "--config", files, "-H", f"unix://{dockerd.socket}")
        containerd = int(run("pgrep", "-P", dockerd.process.pid, "containerd"))
        yield Engine(client, str(dockerd.socket), dockerd.process.pid, containerd)


@contextlib.contextmanager
def all_engines(crun: bool = False) -> Iterator[dict[str, Engine]]:
    """Yields "shoal", "docker" and perhaps "baseline", each with the image `box`.

    With `crun`, the engine "crun" is another Shoal, whose default runtime is crun.
    """
    with contextlib.ExitStack() as stack:
        files = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        programs = os.path.abspath(os.path.dirname(program("shoal")))
        wanted = {"shoal": shoal_engine("", programs, files), "docker": docker_engine(files)}
        if baseline := os.environ.get("SHOAL_BASELINE_BIN_DIR"):
            wanted["baseline"] = shoal_engine("b", os.path.abspath(baseline), files)
        if crun:
            wanted["crun"] = shoal_engine("c", programs, files, crun=True)
        engines = {name: stack.enter_context(each) for name, each in wanted.items()}
        root_file_system(files / "root.tar")
        for engine in engines.values():
            run(*engine.client, "import", "-c", 'CMD ["sh"]', files / "root.tar", "box")
            for name in ("target", "checked"):
                stack.callback(engine.remove, name)
        yield engines


def detail_row(what: str, ours: Series, docker: Series) -> str:
    """Returns a row without a target."""
    return (f"| ({what}) | {ours.text()} | Docker {docker.text()} "
            f"| {ratio(ours, docker)[0]:.2f} | | |")


def result_rows(what: str, samples: dict[str, Series], target: float) -> list[str]:
    """Returns Shoal's row, and below it the baseline's."""
    rows = [verdict_row(what, samples["shoal"], ("Docker", samples["docker"]), target,
                        at_least=False)]
    if "baseline" in samples:
        rows.append(detail_row("the baseline", samples["baseline"], samples["docker"]))
    return rows


def table(rows: list[str]) -> str:
    return "\n".join([*HEADER, *rows]) + "\n"
