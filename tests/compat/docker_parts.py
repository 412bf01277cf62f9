"""The parts of the scenario that are created through the Docker API."""
import os
from pathlib import Path

from part import ECHO_PORT, HTTPD, WITH_BUSYBOX, Part, differences, wait_for
from containers import BUSYBOX
from docker_api import DOCKER
from lab import Refused, run, wait_until

STACK_FILE = Path(__file__).resolve().with_name("stack.yml")
STACK_PORT = 8084
SECOND = 10 ** 9


class Stack(Part):
    """A stack that the stock Docker client has deployed."""
    SINCE = (0, 2, 0)
    TASKS = {"shop_agent": 1, "shop_db": 1, "shop_front": 2}

    def _deploy(self, host):
        run(DOCKER, "stack", "deploy", "--resolve-image", "never", "-c", STACK_FILE, "shop",
            env={"PATH": os.environ["PATH"], "DOCKER_CONFIG": str(self.scenario.directory),
                 "DOCKER_HOST": f"unix://{self.scenario.apis[host].path}"})

    def _tasks(self, service):
        """Returns {ID: state} of the tasks that are meant to run."""
        tasks = self.scenario.apis[self.manager]("GET", "/tasks", filters={"service": [service]})
        return {task["ID"]: task["Status"]["State"] for task in tasks
                if task["DesiredState"] in ("ready", "running")}

    def _wait_for_tasks(self):
        for service, count in self.TASKS.items():
            wait_for(lambda: list(self._tasks(service).values()), ["running"] * count,
                     f"{service} runs")

    def create(self):
        self._deploy(self.manager)
        self._wait_for_tasks()

    def queries(self):
        return [f"{self.manager} service inspect " + " ".join(self.TASKS),
                *(f"{self.manager} GET /services/{service}" for service in self.TASKS),
                f"{self.manager} GET /networks/shop_back", f"{self.worker} GET /volumes/shop_rows"]

    def check_traffic(self):
        wait_for(lambda: self.scenario.fetch(self.worker, STACK_PORT, "page"), "the page\n",
                 "the stack answers")

    def check_redeployment(self, host):
        """Deploys the unchanged stack through that manager, which must replace no task."""
        self._wait_for_tasks()
        before = {service: self._tasks(service) for service in self.TASKS}
        self._deploy(host)
        # The leader has acted on the deployment when it has created a task for a later service.
        self.shoal(host, "service create -d --no-resolve-image --name later "
                         "--constraint node.labels.zone==none tiny:1")
        wait_until(lambda: self._tasks("later"), "the later service has a task")
        self.shoal(host, "service rm later")
        after = {service: self._tasks(service) for service in self.TASKS}
        if after != before:
            raise Refused(f"deploying the stack again changed its tasks from {before} to {after}")

    def check_changes(self):
        self.check_redeployment(self.manager)


class DockerContainers(Part):
    """Containers and volumes with the settings that only records of version 1 have."""
    SINCE = (0, 2, 0)
    LONG_NAME = "renamed-" + "x" * 64  # Older managers take at most 63 characters.
    BODY = {
        "Image": "tiny:1", "Entrypoint": ["sh", "-c"], "Cmd": ["cat /seen/file; echo $A"],
        "Env": ["A=b"], "Labels": {"com.docker.compose.project": "app"}, "User": "33:33",
        "Hostname": "api", "Domainname": "example.test", "WorkingDir": "/www", "StopTimeout": 7,
        "StopSignal": "SIGKILL", "ExposedPorts": {"80/tcp": {}}, "Volumes": {"/anonymous": {}},
        "Healthcheck": {"Test": ["CMD-SHELL", "exit 0"], "Interval": 60 * SECOND, "Retries": 2,
                        "StartPeriod": 5 * SECOND, "StartInterval": SECOND},
        "NetworkingConfig": {"EndpointsConfig": {"near": {"Aliases": ["api"]}}},
        "HostConfig": {
            "NetworkMode": "near", "Binds": [f"{BUSYBOX}:/bin/busybox:ro", "memory:/memory"],
            "Mounts": [{"Type": "volume", "Source": "data", "Target": "/seen", "ReadOnly": True,
                        "VolumeOptions": {"NoCopy": True}}],
            "Tmpfs": {"/tmp": "size=64k"}, "GroupAdd": ["44"], "CapDrop": ["NET_RAW"],
            "SecurityOpt": ["no-new-privileges"], "Sysctls": {"net.core.somaxconn": "512"},
            "Annotations": {"note": "kept"}, "OomScoreAdj": 100, "ShmSize": 1 << 20,
            "Memory": 64 << 20, "CpuShares": 512, "PidsLimit": 50, "Dns": ["192.0.2.53"],
            "ExtraHosts": ["extra:192.0.2.7"], "Ulimits": [{"Name": "core", "Soft": 0, "Hard": 0}],
            "PortBindings": {"80/tcp": [{"HostIp": "127.0.0.1", "HostPort": "8085"}]},
            "RestartPolicy": {"Name": "on-failure", "MaximumRetryCount": 2},
            "LogConfig": {"Type": "json-file", "Config": {"max-size": "1m", "max-file": "2"}}}}

    def _create(self, name):
        created = self.scenario.apis[self.worker]("POST", "/containers/create", self.BODY,
                                                  name=name)
        if created["Warnings"]:
            raise Refused(f"the container {name} has unsupported fields: {created['Warnings']}")

    def create(self):
        self.scenario.apis[self.worker]("POST", "/volumes/create", {
            "Name": "memory", "DriverOpts": {"type": "tmpfs", "device": "tmpfs", "o": "size=1m"}})
        self._create("api")
        self.shoal(self.worker, "run -d --name unnamed --network plain --ip 10.20.0.60 --restart "
                                f"unless-stopped {WITH_BUSYBOX} {HTTPD} -p {ECHO_PORT}")
        self.shoal(self.worker, "rename unnamed", self.LONG_NAME)

    def queries(self):
        return [f"{self.worker} {command}" for command in (
            "inspect api", "GET /containers/api/json", "GET /containers/exited/json",
            "GET /volumes/memory", "GET /images/tiny:1/json")]

    def check_traffic(self):
        wait_until(lambda: self.LONG_NAME in self.lab.endpoint_names(self.manager, "plain"),
                   "the manager knows the container's new name")
        wait_for(lambda: self.scenario.ends[self.manager].probe("10.20.0.60", ECHO_PORT), "open",
                 "the renamed container answers")

    def check_changes(self):
        """The same request must still create the same container, and the stored one must start."""
        self._create("twin")
        stored, twin = (self.scenario.ask(f"{self.worker} GET /containers/{name}/json")
                        for name in ("api", "twin"))
        for key in ("Config", "HostConfig"):
            if found := list(differences(twin[key], stored[key], key)):
                raise Refused("\n".join(found))
        self.shoal(self.worker, "start api")
        wait_for(lambda: self.shoal(self.worker, "logs api"), "kept\nb\n", "the container ran")
