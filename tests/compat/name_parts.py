"""The parts of the scenario with the names of projects, and with an interface's name."""
from part import HTTPD, WITH_BUSYBOX, Part, wait_for
from lab import Refused, wait_until
from service_parts import ServicePart


class ReservedName(ServicePart):
    """A stack's service reserves the alias of a service that was removed."""
    SINCE = (0, 7, 0)
    NAME = "kiosk_app"

    def create(self):
        member = "-d --replicas 0 -l com.docker.stack.namespace=kiosk"
        self.create_service(f"{member} --network plain {HTTPD}")
        self.shoal(self.manager, f"service create --no-resolve-image --name kiosk_db {member} "
                                 f"--network name=plain,alias=till {HTTPD}")
        self.shoal(self.manager, "service rm kiosk_db")

    def check_traffic(self):
        def labels():
            return self.lab.json(self.manager, "service", "inspect", self.NAME)[0]["Spec"]["Labels"]
        wait_for(labels, {"shoal.reserved-names": "till"}, "the alias is reserved")


class ComposeContainer(Part):
    """The worker runs a container of a Compose project, which has had a second container.

    The container has left its first network, so its only interface on a network is eth1.
    """
    SINCE = (0, 7, 0)
    NAME = "site-web-1"

    def _run(self, host, service, flags):
        labels = " ".join(f"-l com.docker.compose.{label}"
                          for label in ("project=site", f"service={service}", "oneoff=False"))
        self.shoal(host, f"run -d --name site-{service}-1 {labels} {flags} {WITH_BUSYBOX} {HTTPD}")

    def _inside(self, command):
        return self.shoal(self.worker, f"exec {self.NAME} sh -c", f"busybox {command}; true")

    def _resolves(self, name):
        return "10.20.0." in self._inside(f"nslookup -type=a {name}")

    def create(self):
        self._run(self.worker, "web", "--restart always --network near")
        self.shoal(self.worker, f"network connect plain {self.NAME}")
        self.shoal(self.worker, f"network disconnect near {self.NAME}")
        # The manager's namespace has this alias too, and belongs to no project.
        self._run(self.worker, "db", f"--network plain --network-alias plain-{self.manager}")
        self.shoal(self.worker, "rm -f site-db-1")

    def check_traffic(self):
        wait_until(lambda: "10.20.0." in self._inside("ip address show eth1"),
                   "the interface keeps its name")
        wait_until(lambda: self._resolves(f"end-{self.manager}"), "another host's name resolves")
        if self._resolves(f"plain-{self.manager}"):
            raise Refused("a former name of the project leads to another endpoint")

    def check_changes(self):
        """The managers accept the name on a second host only if they have stored its options."""
        self._run(self.manager, "web", "--network plain")
        for host in (self.manager, self.worker):
            self.shoal(host, "rm -f", self.NAME)
