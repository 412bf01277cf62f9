"""The parts of the scenario with other runtimes' endpoints, plugins, floating IPs and ports."""
import json

from callers import FakeDockerd, call_cni
from part import ECHO_PORT, HTTPD, WITH_BUSYBOX, Part, wait_for
from floating import ANNOUNCE
from lab import SOURCE, Refused, wait_until


class CniEndpoint(Part):
    SINCE = (0, 2, 0)
    IP, MAC, PORT = "10.20.0.70", "02:00:00:00:00:70", 8086

    def __init__(self, scenario):
        super().__init__(scenario)
        self.pod = scenario.add_namespace(self.worker, "pod")

    def _call(self, command, **fields):
        result = call_cni(self.lab, self.worker, command, "pod", network="plain", **fields)
        if result and "code" in result:
            raise Refused(f"shoal-cni {command}: {result}")

    def create(self):
        self._call("ADD", runtimeConfig={
            "ips": [self.IP], "mac": self.MAC, "aliases": ["pea"],
            "portMappings": [{"hostPort": self.PORT, "containerPort": ECHO_PORT}]})

    def queries(self):
        return [f"{self.worker} endpoint inspect --network plain pod"]

    def check_traffic(self):
        end = self.scenario.ends[self.manager]
        end.wait_for_name("pea", [self.IP])
        for target in ((self.IP, ECHO_PORT), (self.scenario.addresses[self.worker], self.PORT)):
            wait_for(lambda: end.probe(*target), "open", f"the pod answers at {target}")

    def check_changes(self):
        """DEL finds the endpoint only by its stored owner."""
        self._call("DEL")
        wait_for(lambda: "pod" in self.lab.endpoint_names(self.manager, "plain"), False,
                 "the pod's address is released")


class DockerPlugin(Part):
    """A network of dockerd, with a container on it."""
    SINCE = (0, 2, 0)
    POOL, IP = "0.0.0.7", "10.20.0.80"

    def __init__(self, scenario):
        super().__init__(scenario)
        self.dockerd = FakeDockerd(scenario.test, self.worker)
        self.namespace = scenario.add_namespace(self.worker, "docked")

    def create(self):
        self.dockerd.create_network(self.POOL, "plain")
        self.dockerd.connect(self.POOL, self.namespace, self.IP)
        self._check_container()

    def _check_container(self):
        end = self.scenario.ends[self.manager]
        wait_for(lambda: end.probe(self.IP, ECHO_PORT), "open", "Docker's container answers")
        end.wait_for_name("moored", [self.IP])

    def check_traffic(self):
        # Only dockerd could give the container its interface again after a fixture was loaded.
        if not self.scenario.loaded:
            self._check_container()

    def check_changes(self):
        """The container restarts. Only the stored network says which overlay the pool is for."""
        self.dockerd.disconnect(self.POOL, self.IP)
        wait_until(lambda: "eth0" not in self.namespace.run("ip", "link").stdout,
                   "the container's interface is removed")
        self.dockerd.connect(self.POOL, self.namespace, self.IP)
        self._check_container()


class NetworkPlugin(Part):
    """A network whose driver and IPAM driver are a plugin, with a container."""
    SINCE = (0, 2, 0)

    def __init__(self, scenario):
        super().__init__(scenario)
        self.calls = scenario.directory / "calls"
        self._allocate("10.88.0.9/24")
        self.start_plugin(SOURCE / "tests/cluster/programs/scripted_plugin.py", "scripted",
                          scenario.directory)

    def _allocate(self, address):
        """Fixes the plugin's answers, because its own pools do not outlive its process."""
        (self.scenario.directory / "script").write_text(json.dumps({
            "NetworkDriver.Join": {"DisableGatewayService": True},
            "IpamDriver.RequestPool": {"PoolID": "the-pool"},
            "IpamDriver.RequestAddress": {"Error": "", "Address": address}}))

    def create(self):
        self._allocate("10.88.0.1/24")
        self.shoal(self.worker, "network create -d scripted --ipam-driver scripted --internal "
                                "--subnet 10.88.0.0/24 -o colour=teal scripted")
        self._allocate("10.88.0.9/24")
        self.shoal(self.worker, "run -d --name plugged --network scripted --restart always "
                                f"{WITH_BUSYBOX} {HTTPD}")

    def queries(self):
        return [f"{self.worker} network inspect scripted"]

    def check_traffic(self):
        wait_for(lambda: self.lab.endpoint_names(self.worker, "scripted"), ["plugged"],
                 "the container is on the plugin's network")

    def check_changes(self):
        """Only the journal says what the plugin has to release."""
        self.shoal(self.worker, "rm -f plugged")
        self.shoal(self.worker, "network rm scripted")

        def released():
            calls = [json.loads(line) for line in self.calls.read_text().splitlines()]
            return {method: request.get("PoolID") for method, request in calls}
        wait_for(released, {"NetworkDriver.DeleteEndpoint": None,
                            "NetworkDriver.DeleteNetwork": None,
                            "IpamDriver.ReleaseAddress": "the-pool",
                            "IpamDriver.ReleasePool": "the-pool"}, "the plugin has released all")


class FloatingAddress(Part):
    """An endpoint has announced an address once, so only the saved claim shows the holder."""
    SINCE = (0, 2, 0)
    IP = "10.20.0.3"

    def create(self):
        holder = self.scenario.ends[self.worker]
        mac = json.loads(holder.run("ip", "-j", "link", "show", "eth0").stdout)[0]["address"]
        holder.run("python3", "-SBc", ANNOUNCE, "eth0", mac, 1, self.IP)

    def check_traffic(self):
        for host in (self.manager, self.worker):
            wait_until(lambda: f"{self.IP} (a) is held by end-{self.worker}" in
                       self.shoal(host, "network inspect plain"),
                       f"{host} knows the holder of {self.IP}")


class ClearOverlay(Part):
    """An overlay without options. A container on each end, and a service, publish ports."""
    SINCE = (0, 6, 0)
    NAME, FLAGS = "clear", "--subnet 10.26.0.0/24"
    CONTAINER_PORT, INGRESS_PORT, HOST_PORT = 8100, 8101, 8102
    SERVER = f"{WITH_BUSYBOX} tiny:1 httpd -f -h /etc"

    def create(self):
        self.shoal(self.manager, f"network create -d overlay --attachable {self.FLAGS} {self.NAME}")
        for host in (self.manager, self.worker):
            self.shoal(host, f"run -d --name {self.NAME}-{host} --hostname {self.NAME}-{host} "
                             f"--network {self.NAME} --restart always -p {self.CONTAINER_PORT}:80 "
                             f"{self.SERVER}")
        self.shoal(self.manager, f"service create -q --no-resolve-image --name {self.NAME}-web "
                                 f"--hostname {self.NAME}-web --network {self.NAME} "
                                 f"-p {self.INGRESS_PORT}:80 -p mode=host,target=80,published="
                                 f"{self.HOST_PORT} --constraint node.labels.zone==b "
                                 f"--restart-delay 100ms --update-monitor 100ms {self.SERVER}")

    def queries(self):
        return [f"{self.manager} network inspect {self.NAME}",
                f"{self.manager} service inspect {self.NAME}-web"]

    def check_traffic(self):
        for host, port, name in ((self.manager, self.CONTAINER_PORT, self.manager),
                                 (self.worker, self.CONTAINER_PORT, self.worker),
                                 (self.manager, self.INGRESS_PORT, "web"),
                                 (self.worker, self.HOST_PORT, "web")):
            wait_for(lambda: self.scenario.fetch(host, port, "hostname"), f"{self.NAME}-{name}\n",
                     f"port {port} is published on {host}")
        for name in (f"{self.NAME}-{self.worker}", f"{self.NAME}-web"):
            wait_for(lambda: self.shoal(self.manager, f"exec {self.NAME}-{self.manager} busybox "
                                        f"timeout 2 busybox wget -qO- http://{name}/hostname"),
                     f"{name}\n", f"{name} answers on the overlay")


class EncryptedOverlay(ClearOverlay):
    NAME, FLAGS = "sealed", "--subnet 10.27.0.0/24 --opt encrypted"
    CONTAINER_PORT, INGRESS_PORT, HOST_PORT = 8103, 8104, 8105


class UpdatedOverlay(ClearOverlay):
    """The overlay was encrypted while it was in use, and has gained a label."""
    SINCE = (0, 7, 0)
    NAME, FLAGS = "updated", "--subnet 10.28.0.0/24 --opt encrypted=false"
    CONTAINER_PORT, INGRESS_PORT, HOST_PORT = 8106, 8107, 8108

    def create(self):
        super().create()
        for change in ("--opt encrypted", "--label-add first=1"):
            self.shoal(self.manager, f"network update {change} {self.NAME}")

    def check_traffic(self):
        super().check_traffic()
        for host in (self.manager, self.worker):
            wait_until(lambda: "encrypted between hosts" in
                       self.shoal(host, "network inspect", self.NAME), f"{host} encrypts")

    def check_changes(self):
        self.shoal(self.manager, f"network update --label-add second=2 {self.NAME}")
        wait_for(lambda: self.lab.json(self.worker, "network", "inspect", self.NAME)[0]["Labels"],
                 {"first": "1", "second": "2"}, "the overlay takes another update")


class ExposedNetwork(Part):
    """The worker's own processes reach an overlay."""
    SINCE = (0, 7, 0)
    NAME = "exposed"

    def create(self):
        self.shoal(self.manager, "network create -d overlay --attachable --subnet 10.41.0.0/24 "
                                 f"{self.NAME}")
        self.shoal(self.worker, f"network expose --name compat-host {self.NAME}")

    def queries(self):
        return [f"{self.manager} network inspect {self.NAME}"]

    def check_without_manager(self):
        wait_until(lambda: "shoal_x" in self.lab.on(self.worker, "ip", "route", "show",
                                                    "10.41.0.0/24").stdout, "the route is back")

    def check_changes(self):
        self.shoal(self.worker, f"network unexpose {self.NAME}")
        self.shoal(self.manager, f"network rm {self.NAME}")
