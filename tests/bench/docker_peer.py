"""The peer: Docker, as single daemons or a two-node swarm, with a network namespace per host."""

import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import time

import docker_programs
from measure import Place, favour, run, wait_until

# Of this run's lab, as two may run at a time.
DIRECTORY = pathlib.Path("/tmp") / "-".join(
    filter(None, ["shoalb-docker", os.environ.get("SHOAL_LAB")])
)
IMAGE = "shoalb:latest"


def client(host):
    return [docker_programs.client(), "-H", f"unix://{DIRECTORY}/h{host}/docker.sock"]


def docker(host, *arguments, **options):
    return run(*client(host), *arguments, **options)


def image():
    """A root file system of busybox and its usual links, as an archive."""
    root = DIRECTORY / "image" / "bin"
    root.mkdir(parents=True)
    shutil.copy("/bin/busybox", root / "busybox")
    for tool in ("sh", "sleep"):
        (root / tool).symlink_to("busybox")
    archive = DIRECTORY / "image.tar"
    run("tar", "-C", DIRECTORY / "image", "-cf", archive, ".")
    return archive


def start(host):
    namespace = f"shoalb-dh{host}"
    run("ip", "netns", "add", namespace)
    run("ip", "-n", namespace, "link", "set", "lo", "up")
    run(
        "ip",
        "link",
        "add",
        f"shoalbu{host}",
        "type",
        "veth",
        "peer",
        "name",
        "eth0",
        "netns",
        namespace,
    )
    run("ip", "link", "set", f"shoalbu{host}", "netns", "shoalb-dfabric")
    run("ip", "-n", "shoalb-dfabric", "link", "set", f"shoalbu{host}", "master", "br0", "up")
    run("ip", "-n", namespace, "addr", "add", f"192.168.78.{10 + host}/24", "dev", "eth0")
    run("ip", "-n", namespace, "link", "set", "eth0", "up")
    run("ip", "-n", namespace, "route", "add", "default", "via", "192.168.78.1")
    return launch(host, f"/run/netns/{namespace}")


def launch(host, namespace, *flags):
    """A daemon in a network namespace that is there."""
    home = DIRECTORY / f"h{host}"
    home.mkdir()
    # dockerd runs modprobe, which must not change this machine's kernel.
    (home / "modprobe").symlink_to(shutil.which("true"))
    path = f"{home}:{docker_programs.directory()}:{os.environ['PATH']}"
    script = (
        f"mount --make-rprivate /; mount -t tmpfs tmpfs /run; mkdir -p /run/netns /run/docker; "
        f"exec dockerd --data-root {home}/lib --exec-root {home}/exec -p {home}/pid "
        f"-H unix://{home}/docker.sock --storage-driver overlay2 {' '.join(flags)}"
    )
    with open(home / "log", "w", encoding="utf-8") as log:
        # nsenter rather than `ip netns exec`, which hides the cgroups from dockerd.
        daemon = subprocess.Popen(
            ["nsenter", f"--net={namespace}", "unshare", "-m", "bash", "-c", script],
            env={**os.environ, "PATH": path},
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            start_new_session=True,
        )
    favour(daemon.pid)
    return daemon


def stop(daemons):
    for host, process in daemons.items():
        with contextlib.suppress(RuntimeError, subprocess.TimeoutExpired):
            ids = docker(host, "ps", "-aq").split()
            if ids:
                docker(host, "rm", "-f", *ids)
        process.terminate()
        try:
            process.wait(timeout=30)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()
    shutil.rmtree(DIRECTORY, ignore_errors=True)


def remove(daemons):
    stop(daemons)
    for namespace in ("shoalb-dh1", "shoalb-dh2", "shoalb-dfabric"):
        run("ip", "netns", "del", namespace, check=False)


class Swarm:
    """Hosts of Docker; as a swarm, two with the attachable overlay "peernet"."""

    def __init__(self, daemons):
        self.daemons = daemons

    def container(self, host, name, network=None, flags=()):
        arguments = ["run", "-d", "--name", name] + (["--network", network] if network else [])
        docker(host, *arguments, *flags, IMAGE, "sleep", "3600")
        return int(docker(host, "inspect", "-f", "{{.State.Pid}}", name))

    def place(self, host, name, pid):
        address = docker(
            host, "inspect", "-f", "{{.NetworkSettings.Networks.peernet.IPAddress}}", name
        ).strip()
        return Place(["nsenter", f"--net=/proc/{pid}/ns/net"], address)

    def pids(self, host):
        """dockerd and its containerd."""
        pid = int((DIRECTORY / f"h{host}" / "pid").read_text())
        children = run("pgrep", "-P", pid, "containerd", check=False).split()
        return [pid, *map(int, children)]


def wait_ready(daemons, archive):
    for host in daemons:
        wait_until(lambda h=host: docker(h, "version"), 60, f"dockerd {host}")
        docker(host, "import", archive, IMAGE)


@contextlib.contextmanager
def inside(places):
    """Daemons in no swarm, in network namespaces that are there: {number: (path, *flags)}."""
    daemons = {}
    stop(daemons)
    DIRECTORY.mkdir()
    try:
        archive = image()
        for host, (namespace, *flags) in places.items():
            daemons[host] = launch(host, namespace, *flags)
        wait_ready(daemons, archive)
        yield Swarm(daemons)
    finally:
        stop(daemons)


@contextlib.contextmanager
def hosts(count):
    """Daemons in no swarm."""
    daemons = {}
    remove(daemons)
    DIRECTORY.mkdir()
    try:
        archive = image()
        run("ip", "netns", "add", "shoalb-dfabric")
        run("ip", "-n", "shoalb-dfabric", "link", "add", "br0", "type", "bridge")
        run("ip", "-n", "shoalb-dfabric", "link", "set", "br0", "up")
        for host in range(1, count + 1):
            daemons[host] = start(host)
        wait_ready(daemons, archive)
        yield Swarm(daemons)
    finally:
        remove(daemons)


@contextlib.contextmanager
def swarm():
    with hosts(2) as made:
        docker(1, "swarm", "init", "--advertise-addr", "192.168.78.11")
        token = docker(1, "swarm", "join-token", "-q", "worker").strip()
        docker(2, "swarm", "join", "--token", token, "192.168.78.11:2377")
        docker(1, "network", "create", "-d", "overlay", "--attachable", "peernet")
        time.sleep(1)
        yield made
