"""Lab hosts that run dockerd or shoald, and that fail in the same ways.

Each host has its own containerd, which keeps its state in the host's /run. A reboot therefore
loses what a real one loses.
"""
import contextlib
import hashlib
import json
import os
import signal
from pathlib import Path

from clusters import Api, Lab, containers, wait_until
from idle_clock import stat_of

CONTAINERD_SOCKET = "/run/lab-containerd/containerd.sock"
START_SECONDS = 120
SIGNALS = {"stop": signal.SIGTERM, "kill": signal.SIGKILL, "pause": signal.SIGSTOP}


class Host:
    DAEMON = ""

    def __init__(self, lab: Lab, name: str) -> None:
        self.lab, self.name = lab, name
        env = lab.env(name)
        self.address, self.mount_namespace = env["ADDRESS"], env["MNTNS"]
        self.log = Path(env["LOG"])
        self.directory = self.log.parent
        self.api = Api(env["DOCKER_SOCKET"])
        # This is the parent of shoald's cgroups. dockerd is told to use the same.
        digest = hashlib.sha256(bytes(self.directory / "containers")).hexdigest()
        self.cgroup = f"shoal-{digest[:12]}"
        self.powered = False
        self.stopped: set[str] = set()

    def start_daemon(self) -> None:
        raise NotImplementedError

    @staticmethod
    def form_cluster(hosts: list["Host"], managers: int) -> None:
        raise NotImplementedError

    def pids(self, program: str = "") -> list[int]:
        """Returns the processes of this host and of its containers, or those of one program."""
        found, parents, names = [], {}, {}
        for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
            with contextlib.suppress(OSError):  # The process has ended.
                names[pid] = Path(f"/proc/{pid}/comm").read_text().strip()
                if os.path.samefile(f"/proc/{pid}/ns/mnt", self.mount_namespace):
                    found.append(pid)
                else:
                    parents[pid] = int(stat_of(pid)[1])
        for pid in found:
            found.extend(child for child, parent in parents.items() if parent == pid)
        return [pid for pid in found if program in ("", names[pid])]

    def send(self, number: int, program: str = "") -> bool:
        """Sends a signal, and returns whether there was a process to receive it."""
        pids = self.pids(program)
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
        return bool(pids)

    def kill(self, program: str = "") -> None:
        wait_until(lambda: not self.send(signal.SIGKILL, program),
                   f"{program or 'every process'} on {self.name} has ended")

    def spawn(self, *command: object, output: Path | None = None) -> None:
        self.lab.on(self.name, "sh", "-c", 'exec setsid --fork "$@" >>"$0" 2>&1',
                    output or self.log, *command)

    def disturb(self, how: str, target: str) -> None:
        program = {"daemon": self.DAEMON, "containerd": "containerd"}[target]
        self.send(SIGNALS[how], program)
        if how != "pause":
            self.stopped.add(program)

    def power_off(self) -> None:
        # No peer sees a connection close, and no daemon sees a container exit.
        self.lab.on(self.name, "ip", "link", "set", "eth0", "down", check=False)
        self.send(signal.SIGSTOP)
        self.kill()
        wait_until(self._remove_cgroups, f"the containers of {self.name} have ended")
        self.powered = False

    def start(self, with_containerd: bool = True) -> None:
        """Boots the host if it is off, and resumes or starts its daemons."""
        if not self.powered:
            self.lab("reset", self.name)
            self.powered = True
        while self.stopped:
            self.kill(self.stopped.pop())
        if with_containerd and not self.send(signal.SIGCONT, "containerd"):
            self._start_containerd()
        if not self.send(signal.SIGCONT, self.DAEMON):
            self.start_daemon()

    def answers(self) -> bool:
        with contextlib.suppress(OSError):
            return self.api.request("GET", "/_ping").status == 200
        return False

    def _start_containerd(self) -> None:
        config = self.directory / "containerd.toml"
        config.write_text(
            f"version = 2\ndisabled_plugins = {json.dumps(containers.UNUSED_PLUGINS)}\n")
        self.spawn("containerd", "--config", config, "--root", self.directory / "images",
                   "--state", Path(CONTAINERD_SOCKET).parent, "--address", CONTAINERD_SOCKET,
                   "--log-level", "warn")
        wait_until(lambda: self.lab.on(self.name, "test", "-S", CONTAINERD_SOCKET),
                   f"containerd on {self.name} listens", START_SECONDS)

    def _remove_cgroups(self) -> bool:
        left = [path for pattern in ("{}/*/", "{}", "*/{}/*/", "*/{}")
                for path in Path("/sys/fs/cgroup").glob(pattern.format(self.cgroup))]
        for path in left:
            with contextlib.suppress(OSError):  # Its processes have not ended yet.
                path.rmdir()
        return not left


class ShoalHost(Host):
    DAEMON = "shoald"

    def start_daemon(self) -> None:
        self.lab("start", self.name)

    @staticmethod
    def form_cluster(hosts: list[Host], managers: int) -> None:
        hosts[0].lab.environment["SHOAL_LAB_CLEAR"] = "1"  # as in Swarm
        hosts[0].lab.up(len(hosts), managers)


class SwarmHost(Host):
    DAEMON = "dockerd"

    def __init__(self, lab: Lab, name: str) -> None:
        super().__init__(lab, name)
        # dockerd runs modprobe, which must not change this machine's kernel.
        (self.directory / "bin").mkdir()
        (self.directory / "bin/modprobe").symlink_to("/bin/true")
        (self.directory / "daemon.json").write_text(json.dumps({
            "data-root": str(self.directory / "docker"), "storage-driver": "overlay2",
            "hosts": [f"unix://{self.api.path}"], "containerd": CONTAINERD_SOCKET,
            "exec-opts": ["native.cgroupdriver=cgroupfs"], "cgroup-parent": f"/{self.cgroup}"}))

    def start_daemon(self) -> None:
        self.lab.on(self.name, "rm", "-f", "/run/docker.pid")
        self.spawn("env", f"PATH={self.directory}/bin:{os.environ['PATH']}",
                   "DOCKER_SERVICE_PREFER_OFFLINE_IMAGE=1",
                   "dockerd", "--config-file", self.directory / "daemon.json")

    @staticmethod
    def form_cluster(hosts: list[Host], managers: int) -> None:
        first, addresses = hosts[0], {"ListenAddr": "0.0.0.0:2377"}
        first.api("POST", "/swarm/init", addresses | {"AdvertiseAddr": first.address})
        tokens = first.api("GET", "/swarm")["JoinTokens"]
        for index, host in enumerate(hosts[1:], 1):
            host.api("POST", "/swarm/join", addresses | {
                "AdvertiseAddr": host.address, "RemoteAddrs": [f"{first.address}:2377"],
                "JoinToken": tokens["Manager" if index < managers else "Worker"]})
