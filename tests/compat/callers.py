"""Stand-ins for the programs that call Shoal's plugins: a CNI runtime and dockerd."""
import json
import socketserver
import threading
from http.server import BaseHTTPRequestHandler
from pathlib import Path

import releases  # noqa: F401 (puts tests/cluster on the module path)
from docker_api import Api
from lab import Refused, run


def call_cni(lab, host, command, container, arguments="", **fields):
    """Runs shoal-cni for the namespace named `container`, and returns its result or its error."""
    variables = {"COMMAND": command, "CONTAINERID": container, "IFNAME": "eth0",
                 "NETNS": f"/run/netns/{container}", "ARGS": arguments}
    config = {"cniVersion": "1.1.0", "name": "net", "type": "shoal-cni", **fields}
    done = run(*lab.command(host, "env", *(f"CNI_{k}={v}" for k, v in variables.items()),
                            "shoal-cni"),
               input=json.dumps(config), stdin=None, env=lab.environment, check=False)
    if done.returncode and not done.stdout:
        raise Refused(f"shoal-cni {command}: exit code {done.returncode}: {done.stderr}")
    return json.loads(done.stdout or "null")


class FakeDockerd:
    """Makes dockerd's calls to the plugin of a lab host, for one network with one container.

    The plugin finds dockerd's API among the sockets of the calling process, and stores its path.
    This process therefore listens in the host's directory, whose path is the same in every run.
    """
    NETWORK, ENDPOINT, CONTAINER = "a" * 64, "b" * 64, "c" * 64
    NETWORK_NAME, CONTAINER_NAME = "in-docker", "docked"

    def __init__(self, test, host):
        self.lab, self.host = test.lab, host
        self.answers = []  # (method, the plugin's answer)
        self.members = {self.CONTAINER: {"EndpointID": self.ENDPOINT, "Name": self.CONTAINER_NAME}}
        path = Path(self.lab.env(host)["LOG"]).with_name("docker.sock")
        server = socketserver.ThreadingUnixStreamServer(str(path), self._handler())
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        test.addCleanup(path.unlink)
        test.addCleanup(server.server_close)
        test.addCleanup(server.shutdown)

    def _handler(self):
        documents = {
            f"/networks/{self.NETWORK}": {"Name": self.NETWORK_NAME, "Containers": self.members},
            f"/containers/{self.CONTAINER}/json": {
                "Name": f"/{self.CONTAINER_NAME}", "NetworkSettings": {"Networks": {
                    self.NETWORK_NAME: {"EndpointID": self.ENDPOINT, "Aliases": ["moored"]}}}}}

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self):
                follows = self.path.startswith("/events")
                self.send_response(200 if follows or self.path in documents else 404)
                self.end_headers()
                if follows:
                    self.rfile.read()  # There are no events until the plugin disconnects.
                else:
                    document = documents.get(self.path, {"message": "no such object"})
                    self.wfile.write(json.dumps(document).encode())

            def log_message(self, *_):
                pass
        return Handler

    def __call__(self, method, **request):
        # Each host has its own /run.
        plugin = f"/proc/{self.lab.env(self.host)['PID']}/root/run/docker/plugins/shoal.sock"
        answer = Api(plugin, version=None)("POST", f"/{method}", request)
        self.answers.append((method, answer))
        return answer

    def on_endpoint(self, method, **request):
        return self(f"NetworkDriver.{method}", NetworkID=self.NETWORK, EndpointID=self.ENDPOINT,
                    **request)

    def create_network(self, pool, overlay):
        self("NetworkDriver.CreateNetwork", NetworkID=self.NETWORK,
             Options={"com.docker.network.generic": {"network": overlay}},
             IPv4Data=[{"AddressSpace": "shoal", "Pool": "0.0.0.0/0", "Gateway": f"{pool}/32"}])

    def connect(self, pool, namespace, ip=""):
        """Gives the namespace an interface, as dockerd does for a container. Returns its IP."""
        address = self("IpamDriver.RequestAddress", PoolID=pool, Address=ip)["Address"]
        self.on_endpoint("CreateEndpoint", Interface={"Address": address})
        link = self.on_endpoint("Join", SandboxKey=namespace.netns)["InterfaceName"]["SrcName"]
        self.lab.on(self.host, "ip", "link", "set", link, "netns", namespace.name)
        namespace.run("sh", "-ec", f"ip link set {link} name eth0; "
                                   f"ip address add {address} dev eth0; ip link set eth0 up")
        return address.partition("/")[0]

    def disconnect(self, pool, ip):
        self.on_endpoint("Leave")
        self.on_endpoint("DeleteEndpoint")
        self("IpamDriver.ReleaseAddress", PoolID=pool, Address=ip)

    def remove_network(self, pool):
        self("IpamDriver.ReleasePool", PoolID=pool)
        self("NetworkDriver.DeleteNetwork", NetworkID=self.NETWORK)
