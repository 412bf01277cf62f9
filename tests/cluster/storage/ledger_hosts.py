"""The three hosts of the ledger search: a terminal on each, and a view of what runs there."""
import contextlib
import hashlib
import os
import shlex
import signal
import time
from dataclasses import dataclass
from pathlib import Path

from docker_api import DOCKER, NEW_CLIENTS, Api
from lab import Refused, run, wait_until
from ledger_project import MOCK_COMPOSE, write_image

HOSTS = ("h1", "h2", "h3")
MANAGERS = HOSTS[:2]
WAIT_SECONDS = 120  # Several labs share the machine.
COMMAND_SECONDS = 2 * WAIT_SECONDS


def place_of(storage):
    """Returns the directory of a volume or a bound path, relative to its host's directory."""
    return storage[1:] if storage.startswith("/") else f"containers/volumes/{storage}/_data"


@dataclass
class Server:
    """A container of the ledger server. Its pid is 0 unless it runs."""
    host: str
    name: str
    pid: int
    ledger: str
    project: str
    service: str
    is_task: bool
    directory: str  # in which Compose has created it
    id: str
    hostname: str
    storage: str  # the name of its volume, or the bound path

    @property
    def deployed_name(self):
        return f"{self.project}_{self.service}"

    def is_ending(self):
        root = Path(f"/proc/{self.pid}/root")
        try:
            return not root.exists() or (root / "dev/shm/closing").exists()
        except (ProcessLookupError, PermissionError):  # The process is exiting.
            return True

    def request(self, address, row=""):
        """Sends a request from this container. Returns the rows, or None without an answer."""
        words = run("timeout", 5, "nsenter", "--target", self.pid, "--net", "--mount", "--root",
                    "/bin/wget", "-Y", "off", "-qO-", f"http://{address}/?{row}",
                    check=False).stdout.split()
        return words[:-1] if words[-1:] == ["end"] else None


class Hosts:
    def __init__(self, lab, transcript, project, managers):
        self.lab, self.transcript, self.project = lab, transcript, project
        self.managers = managers
        self.powered_off = set()
        self.control("up", len(HOSTS), "--managers", len(managers), "--own-srv")
        self.env = {host: lab.env(host) for host in HOSTS}
        self.apis = {host: Api(self.env[host]["DOCKER_SOCKET"]) for host in HOSTS}
        self.root = Path(self.env["h1"]["SRV"]).parents[1]
        tools = self.root / "tools"
        tools.mkdir()
        (tools / "docker").symlink_to(DOCKER)
        if NEW_CLIENTS:
            (tools / "docker-compose").symlink_to(Path(NEW_CLIENTS) / "docker-compose")
        else:
            (tools / "docker-compose").write_text(MOCK_COMPOSE)
            (tools / "docker-compose").chmod(0o755)
        lab.environment.update(PATH=f"{tools}:{lab.environment['PATH']}", DOCKER_CONFIG=str(tools),
                               DOCKER_HOST="unix:///run/shoal/docker.sock")
        image = write_image(tools)
        for host in managers:
            lab.shoal(host, "load", "-i", image)
        self.keeps_releases = "shoal project" in lab.shoal("h1", "project", "--help").stdout
        self.save_project()

    def note(self, text):
        self.transcript.append(f"# {text}")

    def control(self, *words):
        self.transcript.append("$ deploy/lab " + " ".join(map(str, words)))
        self.lab(*words)

    def save_project(self, text=None):
        """Each manager has a checkout of the project."""
        text = text or self.project.compose_file()
        self.transcript.append(f"{','.join(self.managers)}$ echo {shlex.quote(text)} "
                               f">{self.project.directory}/compose.yaml")
        for host in self.managers:
            directory = Path(self.env[host]["SRV"]) / Path(self.project.directory).name
            directory.mkdir(exist_ok=True)
            (directory / "compose.yaml").write_text(text)
            (directory / "model.json").write_text(self.project.model())
            (directory / "all_profiles.json").write_text(self.project.model(all_profiles=True))

    def type(self, host, command, interrupt_after=None, interrupt=None, kill=False, check=False):
        """Runs a command in the project's directory, and returns its exit code and its output.

        `interrupt_after` counts the seconds from the first line of output to Ctrl-C, to SIGKILL
        with `kill`, or to the call of `interrupt`.
        """
        directory = self.project.directory if host in self.managers else "/"
        line = len(self.transcript)
        self.transcript.append(f"{host}:{directory}$ {command}")
        with self.lab.start(host, "env", "-C", directory, "timeout", "-k", 30, COMMAND_SECONDS,
                            "sh", "-c", f"exec 2>&1; {command}") as process:
            output = process.stdout.readline()
            if interrupt_after is not None:
                self.transcript[line] += f"  # {interrupt_after} s after its first line:"
                time.sleep(interrupt_after)
                if interrupt:
                    interrupt()
                elif kill:
                    self.transcript[line] += " SIGKILL"
                    os.killpg(process.pid, signal.SIGKILL)  # `timeout` leads its own group.
                else:
                    self.transcript[line] += " Ctrl-C"
                    process.send_signal(signal.SIGINT)
            output += process.stdout.read() + process.stderr.read()
        if process.returncode:
            self.transcript[line] += f"  # exit code {process.returncode}"
        self.transcript.extend("    " + line for line in output.splitlines())
        if process.returncode == 124 or (check and process.returncode):  # 124 is from `timeout`.
            raise Refused(f"{command}: exit code {process.returncode}\n{output}")
        return process.returncode, output

    def reboot(self, host):
        self.type(host, f"shoald --stop-containers --containerd {self.env[host]['CONTAINERD']} "
                        f"--containers-dir {self.root / host}/containers", check=True)
        for command in ("stop", "reset", "start"):
            self.control(command, host)
        self.await_nodes()

    def power_off(self, host):
        self.control("kill", host)
        self.note(f"the containers of {host} are killed")
        digest = hashlib.sha256(bytes(self.root / host / "containers")).hexdigest()
        ctr = ("ctr", "-a", self.env[host]["CONTAINERD"], "-n", f"shoal-{digest[:12]}", "tasks")
        for container in run(*ctr, "ls", "-q").stdout.split():
            run(*ctr, "rm", "-f", container)
        self.control("reset", host)
        self.powered_off.add(host)

    def power_on(self, host):
        self.control("start", host)
        self.powered_off.remove(host)

    def node_id(self, host):
        (node,) = [node for node in self.get("/nodes") if node["Description"]["Hostname"] == host]
        return node["ID"]

    def await_nodes(self):
        for manager in self.managers:
            wait_until(lambda: all(node["Status"]["State"] == "ready"
                                   for node in self.get("/nodes", manager)),
                       "all nodes are ready", WAIT_SECONDS)

    def get(self, route, host="h1", **query):
        """Waits through an election or a daemon's start. Returns None if the object is gone."""
        def attempt():
            try:
                response = self.apis[host].request("GET", route, **query)
            except OSError as error:
                raise Refused(error) from error
            if response.status not in (200, 404):
                raise Refused(response.body)
            return response
        response = wait_until(attempt, f"{host} answers GET {route}", WAIT_SECONDS)
        return response.json() if response.status == 200 else None

    def services(self):
        return {service["Spec"]["Name"]: service for service in self.get("/services")}

    def stopped(self):
        """Returns the services that `compose stop` has stopped."""
        return [service["Spec"]["Name"] for service in self.get("/services", status="true")
                if not service["ServiceStatus"]["DesiredTasks"]]

    def drained(self):
        return sorted(node["Description"]["Hostname"] for node in self.get("/nodes")
                      if node["Spec"]["Availability"] == "drain")

    def servers(self, stopped=False):
        """Leaves out Compose's one-off containers, which do not have the service's name."""
        found = []
        for host in sorted(set(HOSTS) - self.powered_off):
            for listed in self.get("/containers/json", host, all=int(stopped)):
                labels = listed["Labels"]
                if "ledger" not in labels or labels.get("com.docker.compose.oneoff") == "True":
                    continue
                task_of = labels.get("com.docker.swarm.service.name")
                if not task_of and "com.docker.compose.service" not in labels:
                    continue  # A restore keeps the container of a task that its backup lacks.
                names = task_of.split("_") if task_of else [
                    labels[f"com.docker.compose.{key}"] for key in ("project", "service")]
                if details := self.get(f"/containers/{listed['Id']}/json", host):
                    (mount,) = [each for each in details["Mounts"]
                                if each["Destination"] == "/data"]
                    found.append(Server(host, details["Name"].lstrip("/"), details["State"]["Pid"],
                                        labels["ledger"], *names, bool(task_of),
                                        labels.get("com.docker.compose.project.working_dir"),
                                        details["Id"], details["Config"]["Hostname"],
                                        mount.get("Name") or mount["Source"]))
        return found

    def data_files(self, name):
        """Returns the file of that name in every copy on every disk."""
        return [path for place in ("srv/*/data*", place_of("*")) for host in HOSTS
                for path in self.root.glob(f"{host}/{place}/{name}")]

    def rows_on_disk(self, host, storage):
        path = self.root / host / place_of(storage) / "rows"
        return path.read_text().split() if path.exists() else []

    def starts(self):
        """Returns the line that each start has recorded, and the hosts whose disks have it."""
        found = {}
        for path in self.data_files("starts"):
            with contextlib.suppress(FileNotFoundError):  # A move has renamed the directory.
                for line in path.read_text().split("\n")[:-1]:
                    found.setdefault(line, set()).add(path.relative_to(self.root).parts[0])
        return found

    def second_writers(self):
        """Returns the files in which a server has recorded that it found its data locked."""
        return [path.relative_to(self.root) for path in self.data_files("second-writer")]
