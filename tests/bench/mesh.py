"""Ports that services publish, beside those of Docker's swarm, whose balancer is IPVS.

Four virtual machines of deploy/vm, as the machine's own kernel may have no IPVS: two are a cluster
of Shoal's, two a swarm. Each has one task of the same small server, on its second machine. A client
outside opens connections by way of the machine without a task, and of the one with it. Processors
are emulated, so that rates are small and only ratios mean anything; the time that they take for a
connection says the same on a machine that does other work meanwhile."""

import contextlib
import os
import pathlib
import subprocess
import tarfile
import tempfile

import boxes  # noqa: F401 (It adds the fixtures of tests/cluster to the search path.)
import docker_programs
from libraries import add_libraries
from measure import CLEAR_CLUSTER, REPO, Place, Series, ratio, run, say, wait_until

VM = REPO / "deploy" / "vm"
OURS, THEIRS = (1, 2), (3, 4)  # machines: the manager, who runs the task
CLIENT = "192.168.90.250"
PORT, SERVER_PORT = 8080, 7000
CLIENTS = 4  # processes: an emulated machine answers one after milliseconds
LOAD_MS = 3000
REMEMBERED = 1 << 19
SECONDS = 600  # for what takes Docker half a minute on a quiet machine
PROGRAMS = "/var/lib/docker-programs"  # in a machine
DOCKERD = (f"PATH={PROGRAMS}:$PATH GOGC=400 exec setsid dockerd "
           "--containerd /run/containerd/containerd.sock "
           "--host tcp://0.0.0.0:2375 --tls=false --userland-proxy=false "
           ">/var/log/dockerd.log 2>&1 </dev/null &")


def address(number):
    return f"192.168.90.{10 + number}"


def vm(*command, **options):
    return run(VM, *command, timeout=SECONDS, **options)


def inside(number, *command, **options):
    return vm("exec", f"h{number}", "--", *command, **options)


def shoal(number, *command):
    return inside(number, "shoal", "--timeout", SECONDS, *command)


class Fabric(Place):
    """Outside all machines, where their frames pass."""

    def __init__(self):
        said = dict(line.split("=", 1) for line in vm("env", "h1").splitlines())
        super().__init__(["nsenter", f"--net={said['FABRIC']}"], CLIENT)
        self.directory = pathlib.Path(said["LOG"]).parents[1]
        self.run("ip", "address", "add", f"{CLIENT}/24", "dev", "fabric")

    def docker(self, number, *command):
        """The command outside, its daemon in the machine: to start a program of Go's there takes
        half a second."""
        return self.run(docker_programs.client(), "-H", f"tcp://{address(number)}:2375", *command,
                        timeout=SECONDS)

    def processor_seconds(self, number):
        """Those of a machine so far."""
        pid = (self.directory / f"h{number}" / "pid").read_text()
        fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def image(load, path):
    """A root file system with the server and its libraries."""
    with tarfile.open(path, "w", dereference=True) as tar:
        add_libraries(tar, load)
        tar.add(load, "/connect_load")


def begin_ours(archive):
    manager, worker = OURS
    shoal(manager, "init", CLEAR_CLUSTER, "--advertise-addr", address(manager))
    token = shoal(manager, "join-token", "worker", "-q").strip()
    shoal(worker, "join", "--token", token, f"{address(manager)}:2377")
    with open(archive, "rb") as file:
        subprocess.run([VM, "exec", f"h{worker}", "--", "shoal", "import", "-c",
                        'ENTRYPOINT ["/connect_load"]', "-", "server"], stdin=file, check=True,
                       capture_output=True, timeout=SECONDS)
    shoal(manager, "service", "create", "--name", "server", "-p", f"{PORT}:{SERVER_PORT}",
          "--constraint", f"node.hostname==h{worker}", "server", "serve", SERVER_PORT)


def copy_dockerd(number):
    """The machines do not mount the directory into which dockerd was unpacked."""
    for name in ("dockerd", "docker-proxy"):
        with open(docker_programs.directory() / name, "rb") as file:
            subprocess.run([VM, "exec", f"h{number}", "--", "install", "-D", "/dev/stdin",
                            f"{PROGRAMS}/{name}"], stdin=file, check=True, timeout=SECONDS)


def begin_theirs(fabric, archive):
    manager, worker = THEIRS
    for number in THEIRS:
        copy_dockerd(number)
        inside(number, "sh", "-c", DOCKERD)
    for number in THEIRS:
        fabric.run("curl", "-sf", "--retry", SECONDS, "--retry-delay", 1, "--retry-connrefused",
                   f"http://{address(number)}:2375/_ping", timeout=SECONDS)
    fabric.docker(manager, "swarm", "init", "--advertise-addr", address(manager))
    token = fabric.docker(manager, "swarm", "join-token", "worker", "-q").strip()
    fabric.docker(worker, "swarm", "join", "--token", token, f"{address(manager)}:2377")
    for number in THEIRS:  # until then containers may fail to start
        inside(number, "sh", "-c", "until [ -e /run/docker/netns/ingress_sbox ]; do sleep 1; done")
    fabric.docker(worker, "import", "-c", 'ENTRYPOINT ["/connect_load"]', archive, "server")
    fabric.docker(manager, "service", "create", "--name", "server", "--no-resolve-image",
                  "-p", f"{PORT}:{SERVER_PORT}", "--constraint", f"node.hostname==h{worker}",
                  "server", "serve", SERVER_PORT)


def connections(fabric, load, number, milliseconds=LOAD_MS):
    """New ones, by way of that machine."""
    command = [*fabric.prefix, load, address(number), str(PORT), str(milliseconds)]
    clients = [subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
                                text=True) for _ in range(CLIENTS)]
    said = [client.communicate(timeout=SECONDS)[0] for client in clients]
    if any(client.returncode for client in clients):
        raise RuntimeError(f"h{number} does not answer")
    return sum(map(float, said)) * milliseconds / 1000


@contextlib.contextmanager
def machines():
    os.environ["SHOAL_VM"] = "bench"
    try:
        vm("up", len(OURS + THEIRS), "--no-join")
        vm("stop", *(f"h{number}" for number in THEIRS))
        yield Fabric()
    finally:
        vm("down")


class Rates:
    """Of one system, by way of one of its machines."""

    def __init__(self, machines, way):
        self.machines, self.way = machines, machines[way]
        self.rate, self.cost = Series("/s"), Series("ms")

    def add(self, fabric, load):
        before = sum(map(fabric.processor_seconds, self.machines))
        made = connections(fabric, load, self.way)
        taken = sum(map(fabric.processor_seconds, self.machines)) - before
        self.rate.add(made * 1000 / LOAD_MS)
        self.cost.add(taken * 1000 / made)
        return f"{self.rate.samples[-1]:.0f} /s, {self.cost.samples[-1]:.2f} ms"


def measure(options, load):
    """`load`: connect_load."""
    with machines() as fabric, tempfile.TemporaryDirectory() as directory:
        archive = os.path.join(directory, "server.tar")
        image(load, archive)
        begin_ours(archive)
        say("Shoal's service runs")
        begin_theirs(fabric, archive)
        say("Docker's service runs")
        for number in OURS + THEIRS:
            # A small machine remembers few connections, and each for two minutes.
            inside(number, "sysctl", "-qw", f"net.netfilter.nf_conntrack_max={REMEMBERED}")
            wait_until(lambda number=number: connections(fabric, load, number, 1000), SECONDS,
                       f"an answer of h{number}")
        rates = {what: (Rates(OURS, way), Rates(THEIRS, way))
                 for way, what in enumerate(("a node without a task", "the task's node"))}
        for number in range(options.rounds):
            for what, (ours, theirs) in rates.items():
                # Who is first changes.
                turn = -1 if number % 2 else 1
                said = [each.add(fabric, load) for each in (ours, theirs)[::turn]]
                say(f"{what}: " + "; ".join(said[::turn]))
    return report(rates)


def report(rates):
    lines = ["| what | Shoal | against | ratio (median, min to max) | bar | |",
             "|---|---|---|---|---|---|"]
    for what, (ours, theirs) in rates.items():
        for title, one, other, quotient in (
                ("new TCP connections through", ours.rate, theirs.rate,
                 ratio(ours.rate, theirs.rate)),
                ("processors' time for one through", ours.cost, theirs.cost,
                 ratio(theirs.cost, ours.cost))):
            middle, low, high = quotient
            lines.append(f"| {title} {what} | {one.text()} | Docker's mesh {other.text()} "
                         f"| {middle:.2f} ({low:.2f} to {high:.2f}) "
                         f"| >= 1.2 | {'met' if middle >= 1.2 else 'MISSED'} |")
    return "\n".join(lines) + "\n"
