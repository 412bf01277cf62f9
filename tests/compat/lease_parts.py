"""The part of the scenario with running and stopped containers on a bridge and on an overlay."""
from part import WITH_BUSYBOX, Part, wait_for
from lab import wait_until

PREFIXES = {"yard": "172.26.0.", "field": "10.25.0."}  # the bridge and the overlay
# Each start appends one line with the container's addresses and MACs on those networks.
SERVER = ("echo $(busybox ip address | busybox awk '/ether/ {mac = $2} "
          "/inet (172.26|10.25)/ {print $2, mac}' | busybox sort) >>/www/starts; "
          "exec httpd -f -h /www")


class Leases(Part):
    """`on-both` has endpoint records of version 5, and `fixed` makes the leader avoid an address.

    A container's name ends with its network.
    """
    SINCE = (0, 5, 0)
    FIXED_IP = "10.25.0.9"
    WITH_POLICY = {"on-yard": ("yard",), "on-field": ("field",), "on-both": ("yard", "field")}
    WITHOUT_POLICY = ("once-yard", "once-field")
    STOPPED = ("stopped-yard", "stopped-field", "fixed-field")

    def _run(self, name, flags):
        self.shoal(self.worker, f"run -d --name {name} {flags} {WITH_BUSYBOX} tiny:1 sh -c", SERVER)
        wait_until(lambda: self.starts(name), f"{name} has written its addresses")

    def starts(self, name):
        """Returns one line for each start of a running container."""
        return self.shoal(self.worker, f"exec {name} cat /www/starts").splitlines()

    def create(self):
        self.shoal(self.worker, "network create -d bridge --subnet 172.26.0.0/24 --ipv6 yard")
        self.shoal(self.manager, "network create -d overlay --attachable --subnet 10.25.0.0/24 "
                                 "--ipv6 --subnet fd00:25::/64 field")
        for name in self.STOPPED:
            fixed = f"--ip {self.FIXED_IP}" if name == "fixed-field" else ""
            self._run(name, f"--network {name.split('-')[1]} --restart unless-stopped {fixed}")
            self.shoal(self.worker, "stop", name)
        for name in self.WITHOUT_POLICY:
            self._run(name, f"--network {name.split('-')[1]}")
        for name, networks in self.WITH_POLICY.items():
            policy = "always" if len(networks) == 1 else "unless-stopped"
            self._run(name, f"--restart {policy} " + " ".join(f"--network {n}" for n in networks))
        self.scenario.attach(self.scenario.ends[self.manager], "field")

    def queries(self):
        return [f"{self.worker} inspect {name}" for name in self.STOPPED]

    def _address(self, name, network):
        template = f"{{{{.NetworkSettings.Networks.{network}.IPAddress}}}}"
        return self.shoal(self.worker, "inspect --format", template, name).strip()

    def _expect_running(self, name, network):
        """The bridge's client is a container, and the overlay's client is on another host."""
        def reached():
            address = self._address(name, network)
            if not address.startswith(PREFIXES[network]):
                return False
            if network == "yard":
                return f"{address}/" in self.shoal(
                    self.worker, f"exec on-yard busybox wget -qO- http://{name}/starts")
            client = self.scenario.ends[self.manager]
            return client.resolve(name) == [address] and client.probe(address, 80) == "open"
        wait_until(reached, f"{name} answers by its name on {network}")

    def _expect_stopped(self, name):
        wait_for(lambda: self.shoal(self.worker, "inspect --format {{.State.Status}}", name),
                 "exited\n", f"{name} stays stopped")
        if name.endswith("field"):
            self.scenario.ends[self.manager].wait_for_name(name, [])

    def _expect_first_leases(self):
        for name in self.WITH_POLICY:
            wait_for(lambda: len(starts := self.starts(name)) > 1 and len(set(starts)), 1,
                     f"{name} has started again with its first addresses and MACs")

    def check_without_manager(self):
        self._expect_first_leases()

    def check_traffic(self):
        if self.scenario.loaded:
            self._expect_first_leases()
        for name, networks in self.WITH_POLICY.items():
            for network in networks:
                self._expect_running(name, network)
        for name in self.WITHOUT_POLICY:
            if self.scenario.loaded:
                self._expect_stopped(name)
            else:
                self._expect_running(name, name.split("-")[1])
        for name in self.STOPPED:
            self._expect_stopped(name)

    def check_changes(self):
        for name in self.STOPPED:
            self.shoal(self.worker, "start", name)
            self._expect_running(name, name.split("-")[1])
        wait_for(lambda: self._address("fixed-field", "field"), self.FIXED_IP, "it has its address")
        self.shoal(self.worker, "rm -f", *self.WITH_POLICY, *self.WITHOUT_POLICY, *self.STOPPED)
        self.shoal(self.manager, f"detach field end-{self.manager}")
        self.shoal(self.worker, "network rm yard")
        wait_until(lambda: self.shoal(self.manager, "network rm field"), "no lease is left")
