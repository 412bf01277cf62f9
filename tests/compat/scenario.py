"""The objects that a release creates in a lab, and the checks that they still work.

The first host is a manager. The last host is a worker, and it also has the local networks, the
containers and the volume. Every host has a namespace that is attached to each overlay. The class
Scenario has the objects of the first release, and PARTS has those of later releases.
"""
import json
import tempfile
from pathlib import Path

import cluster_parts
import container_parts
import data_parts
import deploy_parts
import docker_parts
import lease_parts
import name_parts
import network_parts
import service_parts
from part import ECHO_PORT, HTTPD, WITH_BUSYBOX, wait_for, write_image
from docker_api import Api
from lab import Refused, wait_until
from workload import Workload

PARTS = (cluster_parts.RotatedCa, cluster_parts.ClusterSettings, cluster_parts.PinnedImage,
         cluster_parts.ReusedAddress, cluster_parts.RetiredNetwork, docker_parts.Stack,
         docker_parts.DockerContainers, network_parts.CniEndpoint, network_parts.DockerPlugin,
         network_parts.NetworkPlugin, network_parts.FloatingAddress, service_parts.Policy,
         service_parts.Mistakes, service_parts.FloatingIp, service_parts.StableSlot,
         service_parts.FileVersions, service_parts.UpdateHistory, container_parts.LogDrivers,
         container_parts.CommittedImage, container_parts.VolumePlugin, container_parts.BoundVolume,
         deploy_parts.ComposeProject, deploy_parts.SuppliedImage, deploy_parts.Schedule,
         deploy_parts.DeclaredSlot, deploy_parts.RolledBackProject, lease_parts.Leases,
         network_parts.ClearOverlay, network_parts.EncryptedOverlay, data_parts.NamedVolume,
         data_parts.WritableBind, data_parts.ImageVolume, data_parts.MovedDatabase,
         data_parts.ReturnedProject, data_parts.MarkedCopies, data_parts.ReportedCopy,
         network_parts.UpdatedOverlay, network_parts.ExposedNetwork, deploy_parts.PinnedImageId,
         data_parts.SoleSlot, name_parts.ReservedName, name_parts.ComposeContainer)
NO_PARTS = (0, 1, 0)  # With this version, a scenario has only its namespaces.
SECRET, CONFIG, VOLUME_FILE = "open sesame\n", "colour = teal\n", "kept\n"
SERVICE_PORT, CONTAINER_PORT, BRIDGE_PORT, OVERLAY_PORT = 8080, 8081, 8082, 8083
OVERLAYS = {"plain": "10.20.0", "encrypted": "10.21.0", "dual": "10.22.0"}
# These fields describe the program, the machine or the moment, and not what was stored.
VOLATILE = {"Version", "UpdatedAt", "Engine", "EngineVersion", "Kernel", "Features", "Platform",
            "Leader", "Notes", "Usage", "Containers", "ServiceStatus", "Health", "Peers",
            "AppArmorProfile", "MaskedPaths", "Tunnel", "Runtimes"}
MACHINE_SIZE = {"NanoCPUs", "MemoryBytes"}  # Only a node has these directly in Resources.


def steady(value, parent=""):
    if isinstance(value, dict):
        dropped = VOLATILE | MACHINE_SIZE if parent == "Resources" else VOLATILE
        return {key: steady(item, key) for key, item in value.items() if key not in dropped}
    return [steady(item) for item in value] if isinstance(value, list) else value


def with_implicit_aliases(query, answer):
    """Adds the aliases that dockerd lists below API 1.45, and that releases up to 0.3.0 omit."""
    if "GET /containers/" not in query or "NetworkSettings" not in answer:
        return answer
    for network in answer["NetworkSettings"]["Networks"].values():
        if network.get("DNSNames"):
            names = [*(network["Aliases"] or ()), answer["Id"][:12], answer["Config"]["Hostname"]]
            network["Aliases"] = list(dict.fromkeys(names))
    return answer


def address(network, host):
    return f"{OVERLAYS[network]}.1{host[1:]}"


class Scenario:
    def __init__(self, test, version):
        """Prepares the scenario of a release. `test` provides `lab`, `hosts` and `addCleanup`."""
        self.test, self.lab, self.hosts = test, test.lab, test.hosts
        self.version = version
        self.manager, self.worker = self.hosts[0], self.hosts[-1]
        self.settings = {host: self.lab.env(host) for host in self.hosts}
        self.addresses = {host: self.settings[host]["ADDRESS"] for host in self.hosts}
        self.apis = {host: Api(self.settings[host]["DOCKER_SOCKET"]) for host in self.hosts}
        directory = tempfile.TemporaryDirectory()
        test.addCleanup(directory.cleanup)
        self.directory = Path(directory.name)
        self.loaded = False  # The objects come from a fixture, so no process has survived.
        self.namespaces = []
        self.ends = {host: self.add_namespace(host, f"end-{host}") for host in self.hosts}
        self.local = self.add_namespace(self.worker, "local")
        self.parts = [part(self) for part in PARTS
                      if part.SINCE <= version <= (part.UNTIL or version)]

    def add_namespace(self, host, name):
        namespace = Workload(self.test, host, name)
        namespace.serve("echo", ECHO_PORT)
        self.namespaces.append(namespace)
        return namespace

    def shoal(self, host, words, *more):
        return self.lab.shoal(host, *words.split(), *more).stdout

    def attach(self, namespace, network, flags=""):
        self.shoal(namespace.host, f"attach {network} --netns {namespace.netns} "
                                   f"--name {namespace.name} {flags}")

    def import_image(self, hosts):
        write_image(self.directory / "image.tar")
        for host in hosts:
            self.shoal(host, "import", self.directory / "image.tar", "tiny:1")

    def fill(self):
        self.import_image(self.hosts)
        self._create_cluster_objects(self.directory)
        self._create_endpoints()
        self._create_containers()
        for part in self.parts:
            part.create()

    def _create_cluster_objects(self, directory):
        (directory / "secret").write_text(SECRET)
        (directory / "config").write_text(CONFIG)
        overlay = "network create -d overlay --attachable"
        for command in (
            f"{overlay} --subnet 10.20.0.0/24 --ip-range 10.20.0.0/25 --aux-address a=10.20.0.3 "
            "--label team=grün plain",
            f"{overlay} --subnet 10.21.0.0/24 --opt encrypted encrypted",
            f"{overlay} --subnet 10.22.0.0/24 --ipv6 --subnet fd00:22::/64 dual",
            f"node update --label-add zone=b {self.worker}",
            f"secret create --label kind=password word {directory}/secret",
            f"config create site {directory}/config",
            "service create -d --name web --mode global --network name=plain,alias=front "
            f"-p {SERVICE_PORT}:80 -e A=b --label tier=1 --restart-delay 100ms --limit-memory 64m "
            "--secret source=word,target=/www/word --config source=site,target=/www/site "
            f"--update-order start-first {WITH_BUSYBOX} {HTTPD}",
            "service create -d --name idle --replicas 0 --network dual --endpoint-mode dnsrr "
            "--constraint node.labels.zone==b --health-cmd true --ulimit nofile=64 tiny:1 cat",
            "service update -d --env-add C=d idle",
        ):
            self.shoal(self.manager, command)

    def _create_endpoints(self):
        for host, end in self.ends.items():
            more = {"plain": f"-p {OVERLAY_PORT}:{ECHO_PORT} --hostname on-{host} "
                             "--add-host extra:192.0.2.7 --dns 192.0.2.53 "
                             "--dns-search example.test --dns-option ndots:2",
                    "encrypted": "--ifname secure0 --link-local-ip 169.254.7.7 --driver-opt "
                                 "com.docker.network.endpoint.sysctls="
                                 "net.ipv4.conf.IFNAME.log_martians=1",
                    "dual": f"--ip6 fd00:22::1{host[1:]} --gw-priority -3 "
                            f"--link end-{self.manager}:first"}
            for network, flags in more.items():
                self.attach(end, network,
                            f"--ip {address(network, host)} --alias {network}-{host} {flags}")
        for flags in ("-d bridge --subnet 172.28.0.0/24 --ipv6 --label own=1 "
                      "-o com.docker.network.driver.mtu=1400 near",
                      "-d bridge --subnet 172.29.0.0/24 uplink",
                      "--config-only --subnet 172.30.0.0/24 template"):
            self.shoal(self.worker, f"network create {flags}")
        self.attach(self.local, "near", f"--ip 172.28.0.50 --alias also -p {BRIDGE_PORT}:"
                                        f"{ECHO_PORT} -p 127.0.0.1::53/udp --ifname near0")
        self.attach(self.local, "uplink", "--gw-priority 5 --link-local-ip 169.254.8.8")
        self.attach(self.local, "plain", "--ip 10.20.0.50")

    def _create_containers(self):
        host, flags = self.worker, f"-v data:/www --network near {WITH_BUSYBOX}"
        self.shoal(host, "volume create --label keep=1 data")
        # The container writes enough to rotate its log.
        self.shoal(host, f"run -d --name exited {flags} --log-opt max-size=4k tiny:1 sh -c",
                   "echo kept >/www/file; seq 200; echo oops >&2; exit 3")
        self.lab.shoal(host, "wait", "exited")
        self.shoal(host, f"create --name created {flags} -e A=b -l role=reader -w /www -m 32m "
                         "--cap-drop NET_RAW --read-only --hostname reader tiny:1 cat file")
        self.shoal(host, f"run -d --name running {flags} --network dual --restart always "
                         f"-p {CONTAINER_PORT}:80 {HTTPD}")

    def queries(self):
        """Returns the commands that show what is stored, each as "HOST COMMAND".

        The command "GET ROUTE" is a request to the Docker API.
        """
        cluster = ["service inspect web idle", "secret inspect word", "config inspect site",
                   "network inspect plain encrypted dual ingress", "join-token worker -q",
                   "node inspect " + " ".join(self.hosts)]
        local = ["network inspect near uplink template", "volume inspect data",
                 "inspect created exited", "logs -t exited", "images -q --no-trunc",
                 *(f"endpoint inspect --network {n} local" for n in ("near", "uplink", "plain"))]
        return [*(f"{self.manager} {command}" for command in cluster),
                *(f"{self.worker} {command}" for command in local),
                *(f"{host} endpoint inspect --network {network} {end.name}"
                  for host, end in self.ends.items() for network in OVERLAYS),
                *(query for part in self.parts for query in part.queries())]

    def ask(self, query):
        host, *words = query.split()
        if words[0] == "GET":
            response = self.apis[host].request(*words)
            if response.status != 200:
                raise Refused(f"{query}: {response.status} {response.body!r}")
            return steady(response.json())
        done = self.lab.shoal(*query.split())
        if done.stdout.startswith("["):
            return steady(json.loads(done.stdout))
        return [done.stdout, done.stderr] if " logs " in query else done.stdout

    def check_answers(self, answers):
        for query, expected in answers.items():
            wait_for(lambda: with_implicit_aliases(query, self.ask(query)),
                     with_implicit_aliases(query, expected),
                     f"`{query}` shows what it showed before")

    def fetch(self, host, port, file):
        """Requests a file from a published port of `host`, from another host."""
        client = self.worker if host == self.manager else self.manager
        return self.lab.on(client, "curl", "-sSf", "--noproxy", "*", "--max-time", "10",
                           f"http://{self.addresses[host]}:{port}/{file}").stdout

    def ring(self):
        """Returns each host's namespace together with the next host."""
        return list(zip(self.ends.values(), self.hosts[1:] + self.hosts[:1]))

    def check_traffic(self):
        for end, peer in self.ring():
            for network in OVERLAYS:
                end.wait_for_name(f"{network}-{peer}", [address(network, peer)])
            for target in (*(address(n, peer) for n in OVERLAYS), f"fd00:22::1{peer[1:]}"):
                wait_for(lambda: end.probe(target, ECHO_PORT), "open", f"{target} answers")
            wait_for(lambda: self.fetch(peer, SERVICE_PORT, "word"), SECRET, "the service answers")
            wait_for(lambda: end.probe(self.addresses[peer], OVERLAY_PORT), "open",
                     f"the overlay endpoint's port is published on {peer}")
        end, worker = self.ends[self.manager], self.addresses[self.worker]
        wait_for(lambda: end.probe(worker, BRIDGE_PORT), "open", "the bridge's port is published")
        wait_for(lambda: end.probe("10.20.0.50", ECHO_PORT), "open", "10.20.0.50 answers")
        wait_for(lambda: self.fetch(self.worker, CONTAINER_PORT, "file"), VOLUME_FILE,
                 "the container serves its volume")
        wait_for(lambda: end.run("curl", "-sSf", "--noproxy", "*", "-m", "5", "front/site").stdout,
                 CONFIG, "the service answers at its alias")
        for part in self.parts:
            part.check_traffic()

    def check_endpoint_options(self):
        end = self.ends[self.worker]
        end.wait_for_name("first", [address("dual", self.manager)])
        self.local.wait_for_name("also", ["172.28.0.50"])
        for namespace, command, expected in (
                (end, "ip address show secure0", "169.254.7.7"),
                (end, "cat /proc/sys/net/ipv4/conf/secure0/log_martians", "1"),
                (self.local, "ip link show near0", "mtu 1400"),
                (self.local, "ip address", "169.254.8.8"),
                (self.local, "ip route show default", "via 172.29.0.1")):
            wait_until(lambda: expected in namespace.run(*command.split()).stdout,
                       f"`{command}` in {namespace.name} shows {expected}")

    def check_redeployment(self, manager):
        for part in self.parts:
            if isinstance(part, docker_parts.Stack):
                part.check_redeployment(manager)

    def check_changes(self):
        """Changes the objects that the release created. Call this last."""
        for part in self.parts:
            part.check_changes()
        self.shoal(self.worker, "start created")
        wait_for(lambda: self.shoal(self.worker, "logs created"), VOLUME_FILE,
                 "the stored container starts and reads its volume")
        self.shoal(self.manager, "service rollback -d idle")
        wait_for(lambda: "C=d" in json.dumps(self.ask(f"{self.manager} service inspect idle")[0]
                                             ["Spec"]), False, "the previous spec is restored")
        for network, taken in (("plain", "10.20.0.50"), ("near", "172.28.0.50")):
            self.shoal(self.worker, f"create --name on-{network} --network {network} --ip {taken} "
                                    f"{WITH_BUSYBOX} {HTTPD}")
            done = self.lab.shoal(self.worker, "start", f"on-{network}", check=False)
            if done.returncode == 0 or taken not in done.stderr:
                raise Refused(f"{taken} was not refused as being in use: {done.stderr}")
            self.shoal(self.worker, f"detach {network} local")
            self.shoal(self.worker, f"start on-{network}")
