"""The parts of the scenario with policies, floating IPs, stable slots and versions of files."""
from part import HTTPD, WITH_BUSYBOX, Part, expect_warning, wait_for
from lab import Refused, wait_until

ON_MANAGER, ON_WORKER = "node.labels.zone==a", "node.labels.zone==b"


class ServicePart(Part):
    """A part with one service, whose name is NAME."""
    SINCE = (0, 3, 0)
    NAME = None

    def create_service(self, flags, *more):
        self.shoal(self.manager, f"service create -q --no-resolve-image --name {self.NAME} "
                                 "--restart-delay 100ms --update-monitor 100ms "
                                 f"--rollback-monitor 100ms {WITH_BUSYBOX} {flags}", *more)

    def update(self, flags):
        self.shoal(self.manager, f"service update --no-resolve-image {flags} {self.NAME}")

    def read(self, file):
        return self.scenario.ends[self.manager].run(
            "curl", "-sSf", "--noproxy", "*", "-m", "2", f"{self.NAME}/{file}").stdout

    def queries(self):
        return [f"{self.manager} service inspect {self.NAME}",
                f"{self.manager} GET /services/{self.NAME}"]


class Policy(ServicePart):
    """A service and a Compose container that admit only the manager's namespace."""
    NAME, CONTAINER_IP = "guarded", "10.20.0.90"
    RECORDED_PORT = 8181  # Only create() connects to it.

    def create(self):
        admit = f"--network plain --label shoal.allow.in=container:end-{self.manager}:80"
        # This list is longer than other labels may be.
        outside = ",".join(f"192.0.2.7:{port}" for port in range(1000, 1600, 2))
        self.create_service(f"{admit} --label shoal.allow.out={outside} "
                            f"--constraint {ON_WORKER} {HTTPD}")
        self.shoal(self.worker, f"run -d --name walled --ip {self.CONTAINER_IP} --restart always "
                                f"{admit} -l shoal.allow.out=none "
                                f"-l com.docker.compose.project=app {WITH_BUSYBOX} {HTTPD}")
        self._expect(self.manager, self.CONTAINER_IP, "open")
        self.scenario.ends[self.manager].probe(self.CONTAINER_IP, self.RECORDED_PORT)

    def _expect(self, host, target, result):
        wait_for(lambda: self.scenario.ends[host].probe(target, 80, 0.3), result,
                 f"a connection from {host} to {target} is {result}")

    def check_traffic(self):
        for target in (self.NAME, self.CONTAINER_IP):
            self._expect(self.manager, target, "open")
            self._expect(self.worker, target, "lost")
        wait_until(lambda: str(self.RECORDED_PORT) in self.shoal(self.manager, "flows"),
                   "the denied flow is on record")

    def check_changes(self):
        self.update("-d --label-rm shoal.allow.in")
        self._expect(self.worker, self.NAME, "open")


class Mistakes(ServicePart):
    """A misspelled option, and a rule in which 443 is a name. Only 0.3.0 stores both."""
    NAME, UNTIL = "mistaken", (0, 3, 0)
    LABEL = "shoal.allow.in=web:80,443"

    def create(self):
        self.scenario.apis[self.manager]("POST", "/networks/create", {
            "Name": "misspelled", "Driver": "overlay", "Options": {"encrypt": "true"}})
        self.create_service(f"-d --replicas 0 --network misspelled --label {self.LABEL} {HTTPD}")

    def queries(self):
        return [*super().queries(), f"{self.manager} network inspect misspelled"]

    def check_traffic(self):
        for words in ('option "encrypt"', f'"{self.NAME}": rule "443" of label'):
            expect_warning(self.lab, self.manager, words)

    def check_changes(self):
        self.update(f"-d --label-add {self.LABEL} --env-add A=b")
        remedy = expect_warning(self.lab, self.manager, 'option "encrypt"')["Remedy"]
        option = remedy.split('"')[1]
        self.shoal(self.manager, "service rm", self.NAME)
        self.shoal(self.manager, "network rm misspelled")
        self.shoal(self.manager, f"network create -d overlay --opt {option} misspelled")
        wait_for(lambda: "misspelled" in self.shoal(self.manager, "status --json"), False,
                 "the warning clears after its remedy")


class FloatingIp(ServicePart):
    NAME, PORT = "floating", 8087

    def __init__(self, scenario):
        super().__init__(scenario)
        self.ip = scenario.addresses[self.manager].rpartition(".")[0] + ".250"

    def create(self):
        self.create_service(f"-p {self.PORT}:80 -l shoal.floating={self.ip} "
                            f"-l shoal.publish.{self.PORT}.ip={self.ip} -l shoal.affinity=client "
                            f"-l shoal.traffic=local {HTTPD}")

    def _holders(self):
        return sum(f" {self.ip}/" in self.lab.on(host, "ip", "-4", "address").stdout
                   for host in self.scenario.hosts)

    def check_traffic(self):
        wait_for(self._holders, 1, f"one node holds {self.ip}")
        wait_for(lambda: self.scenario.local.probe(self.ip, self.PORT), "open",
                 "the service answers at its floating IP")

    def check_changes(self):
        self.shoal(self.manager, "service rm", self.NAME)
        wait_for(self._holders, 0, f"{self.ip} is released")


class StableSlot(ServicePart):
    """Only the slot ties the service to the worker. Each task appends its address to a volume."""
    NAME = "stable"

    def _create(self, flags):
        self.create_service(f"{flags} --network encrypted -l shoal.stable=true "
                            "--mount source=slot-{{.Task.Slot}},target=/www tiny:1 sh -c",
                            "busybox hostname -i >>/www/addresses; exec httpd -f -h /www")

    def create(self):
        self._create(f"--constraint {ON_WORKER}")
        self.update(f"-q --constraint-rm {ON_WORKER}")
        self.update("-q --force")

    def _addresses(self):
        return wait_until(lambda: self.read("addresses").split(), "the slot's task answers")

    def check_traffic(self):
        addresses = self._addresses()
        if len(addresses) < 2 or len(set(addresses)) != 1:
            raise Refused(f"the slot has lost its volume or its address: {addresses}")

    def check_changes(self):
        """The slot's node outlasts the service, although 0.3.0 knew it only from the tasks."""
        before = self._addresses()
        self.shoal(self.manager, "service rm", self.NAME)
        self._create(f"-d --constraint {ON_MANAGER}")
        wait_until(lambda: f"waits for node {self.worker}" in
                   self.shoal(self.manager, "service ps --no-trunc", self.NAME), "the slot waits")
        self.update(f"-d --constraint-rm {ON_MANAGER}")
        wait_for(lambda: self._addresses()[:-1], before, "the next task has the slot's volume")


class FileVersions(ServicePart):
    """A rollback has left the service with the second of three versions of a templated config."""
    NAME = "versioned"

    def _store(self, command, content):
        file = self.scenario.directory / "version"
        file.write_text(content)
        self.shoal(self.manager, command, file)

    def create(self):
        self._store("secret create pin", "old")
        self._store("secret update -q pin", "new")
        self._store("config create --template-driver golang -l shoal.update=rolling motd", "first")
        self.create_service("--network plain --secret pin --config source=motd,target=/www/motd "
                            f"{HTTPD}")
        for word in ("second", "third"):
            self._store("config update -q motd", word + ' {{secret "pin"}}')
        self.shoal(self.manager, "service rollback -q", self.NAME)

    def queries(self):
        return [*super().queries(), f"{self.manager} config inspect motd",
                f"{self.manager} secret inspect pin"]

    def check_traffic(self):
        wait_for(lambda: self.read("motd"), "second new", "the task has the pinned version")

    def check_changes(self):
        self.shoal(self.manager, "service rollback -d", self.NAME)
        wait_for(lambda: self.read("motd"), "third new", "the task has the newest version")


class UpdateHistory(ServicePart):
    """A service on a bridge with swarm scope, after a rebalance and an automatic rollback."""
    NAME = "moved"

    def create(self):
        self.shoal(self.manager, "network create -d bridge --scope swarm "
                                 "--subnet 172.27.0.0/24 everywhere")
        self.create_service(f"--replicas 2 --network everywhere --constraint {ON_WORKER} {HTTPD}")
        self.update(f"-q --constraint-rm {ON_WORKER}")
        self.shoal(self.manager, "service rebalance", self.NAME)
        self.update("-d --update-failure-action rollback --update-monitor 30s --entrypoint absent")
        wait_until(lambda: "rollback_completed" in
                   self.shoal(self.manager, "service inspect", self.NAME), "the rollback ends")
        self.shoal(self.manager, "service scale -d", f"{self.NAME}=0")
        wait_until(lambda: not any(self.shoal(host, f"ps -aq --filter name={self.NAME}")
                                   for host in self.scenario.hosts), "the tasks are removed")

    def queries(self):
        return [*super().queries(), f"{self.manager} network inspect everywhere"]

    def check_changes(self):
        self.update("-q --replicas 1")
