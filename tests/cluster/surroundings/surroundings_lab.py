"""Builds the planned surroundings in a lab, and runs commands in them.

Each host has one uplink to a router, which also holds the address of every routed server and
client. A guest, a partner and the far end of a VPN have a namespace each. Nothing leads out of the
lab.
"""
import shutil
import sys
from pathlib import Path

import surroundings_peer
from containers import root_file_system
from lab import Refused, run
from surroundings_firewall import Firewall
from surroundings_nat import Partner
from surroundings_peer import INTERNET, STUB, STUB_UPSTREAMS
from surroundings_plan import HOSTS, beside, subnet_of, without_length

ROUTER = "router"
INTERNET6 = "2001:db8:99::1"
IMAGE = "box"
CONFIG = "/run/shoald.toml"  # Each host has its own /run.
COMMAND_SECONDS = 120  # Several labs share the machine.
PEER = (sys.executable, "-IS", surroundings_peer.__file__)
GUEST_GATEWAY = 254


def address6(plan):
    """The kernel derives this address from the uplink's MAC."""
    return f"2001:db8:{subnet_of(plan.address)[0].packed[1:3].hex()}::ff:fe00:{plan.number}"


def tunnel_address(plan, end=2):
    return f"100.64.{plan.number}.{end}"


class Machines:
    def __init__(self, lab, transcript, plans):
        self.lab, self.transcript, self.plans = lab, transcript, plans
        self.vpns_up, self.firewalls, self.partners = set(), {}, {}
        self.added_routes = {host: [] for host in HOSTS}
        # The daemons start again with no state, once the surroundings have been recorded.
        lab.up(len(HOSTS), join=False)
        lab("reset", "all")
        self.namespaces = {host: Path(lab.env(host)["NETNS"]) for host in HOSTS}
        self.root = Path(lab.env("h1")["STATE_DIR"]).parents[1]
        for host in HOSTS:
            shutil.rmtree(self.root / host / "containers", ignore_errors=True)
            self.shell(host, f"find /var/lib/shoal -mindepth 1 -delete; : >{CONFIG}")
        self.build_router()
        for plan in plans.values():
            self.build_host(plan)

    def command(self, place, *words):
        if place in HOSTS:
            return self.lab.command(place, *words)
        return ["nsenter", f"--net={self.namespaces[place]}", *words]

    def shell(self, place, script):
        return run(*self.command(place, "sh", "-ec", script), env=self.lab.environment).stdout

    def type(self, host, command, check=False):
        """Runs an operator's command, and records it in the transcript."""
        script = self.firewalls[host].wrap(command) if host in self.firewalls else command
        done = self.lab.on(host, "sh", "-c", script, check=False, timeout=COMMAND_SECONDS)
        self.transcript.append(
            f"{host}$ {command}" + (f"  # exit code {done.returncode}" if done.returncode else ""))
        self.transcript.extend("    " + line for line in (done.stdout + done.stderr).splitlines())
        if check and done.returncode:
            raise Refused(f"{command}: {done.stderr}")
        return done

    def add_namespace(self, place):
        """`deploy/lab down` removes the namespaces that are named like its routers."""
        name = f"{self.namespaces['h1'].name.removesuffix('h1')}r{len(self.namespaces)}"
        run("ip", "netns", "add", name)
        self.namespaces[place] = self.namespaces["h1"].with_name(name)
        self.shell(place, "ip link set lo up; sysctl -qw net.ipv6.conf.default.accept_dad=0")

    def serve(self, place, *roles):
        """The server goes on in the background until the lab is down."""
        run(*self.command(place, *PEER, "serve", place, *roles), env=self.lab.environment)

    def connect(self, place, link, host, host_link):
        self.shell(place, f"ip link add {link} up type veth peer name {host_link} "
                          f"netns {self.namespaces[host]}")

    def lan(self, plan):
        """Returns the router's bridge for the host. Hosts with one gateway share it."""
        first = next(other for other in self.plans.values() if other.gateway == plan.gateway)
        return f"lan{first.number}"

    def build_router(self):
        self.add_namespace(ROUTER)
        lines = ["sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1"]
        addresses, roles = [INTERNET, INTERNET6], set()
        for plan in self.plans.values():
            lan, prefix = self.lan(plan), address6(plan).partition("::")[0] + "::"
            if lan == f"lan{plan.number}":
                lines += [f"ip link add {lan} up address 02:00:00:00:01:0{plan.number} type bridge "
                          "mcast_snooping 0",
                          f"ip address add {plan.gateway}/32 dev {lan}",
                          f"ip route add {subnet_of(plan.address)} dev {lan}",
                          f"ip route add {prefix}/64 dev {lan}"]
            if plan.guest:
                lines.append(f"ip route add {subnet_of(plan.guest)} via {plan.address}")
            if plan.ipv6:
                roles.add(f"advertise,{lan},{prefix}")
            first, *others = plan.name_servers
            roles.add(f"dns,{first},{0.4 if plan.resolver == 'slow' else 0},public,company")
            roles.update(f"dns,{other},0,public" for other in others)
            addresses += [*plan.name_servers, plan.client, without_length(plan.route)]
        lines += [f"ip address add {address} dev lo" for address in addresses if address]
        self.shell(ROUTER, "\n".join(lines))
        self.serve(ROUTER, *roles)

    def build_host(self, plan):
        host = plan.name
        self.shell(host, "ip link del eth0")
        self.create_uplink(plan)
        self.write_name_servers(plan)
        self.serve(host, *["stub"] * (plan.resolver == "stub"))
        if plan.firewall:
            self.firewalls[host] = Firewall(self, plan)
            self.shell(host, self.firewalls[host].script_to_start())
        if plan.nat:
            self.partners[host] = Partner(self, plan)
            self.partners[host].build()
        if plan.guest:
            guest, gateway = f"{host}-guest", beside(plan.guest, GUEST_GATEWAY)
            self.add_namespace(guest)
            self.connect(guest, "eth0", host, "vnet0")
            self.shell(guest, f"ip address add {plan.guest}/24 dev eth0\n"
                              f"ip route add default via {gateway}")
            self.shell(host, f"""ip link add vm0 up type bridge; ip link set vnet0 master vm0 up
                ip address add {gateway}/24 dev vm0; sysctl -qw net.ipv4.ip_forward=1""")
            self.serve(guest)
        if plan.vpn:
            vpn, server = f"{host}-vpn", without_length(plan.vpn)
            self.add_namespace(vpn)
            self.shell(vpn, f"ip address add {server} dev lo; ip address add {INTERNET} dev lo")
            self.serve(vpn, f"dns,{server},0,public,company,vpn")

    def create_uplink(self, plan):
        host, is_onlink = plan.name, subnet_of(plan.gateway) != subnet_of(plan.address)
        link = "br0" if plan.uplink == "bridge" else "wan"
        via = f"via {plan.gateway} dev {link}" + " onlink" * is_onlink
        self.connect(ROUTER, host, host, "wan")
        self.shell(ROUTER, f"ip link set {host} master {self.lan(plan)}")
        lines = ["ip link add br0 type bridge; sysctl -qw net.ipv6.conf.wan.disable_ipv6=1",
                 "ip link set wan master br0 up"] if plan.uplink == "bridge" else []
        lines += [f"sysctl -qw net.ipv6.conf.{link}.accept_dad=0",
                  f"ip link set {link} address 02:00:00:00:00:0{plan.number} up",
                  f"ip address add {plan.address}/{32 if is_onlink else 24} dev {link}",
                  f"ip route add default {via}"]
        if plan.route:
            lines.append(f"ip route add {subnet_of(plan.route)} {via}")
        self.shell(host, "\n".join(lines))

    def recreate_uplink(self, plan):
        """As ifdown and ifup do. The operator has made the routes of remedies permanent."""
        self.transcript.append(f"# {plan.name} deletes its uplink and creates it again")
        self.shell(plan.name, "ip link del wan" + "; ip link del br0" * (plan.uplink == "bridge"))
        self.create_uplink(plan)
        for command in self.added_routes[plan.name]:
            self.type(plan.name, command)

    def name_servers(self, plan):
        return [without_length(plan.vpn)] * (plan.name in self.vpns_up) + plan.name_servers

    def write_name_servers(self, plan):
        write = f"printf 'nameserver %s\\n' {' '.join(self.name_servers(plan))}"
        if plan.resolver == "stub":
            write = (f"mkdir -p {Path(STUB_UPSTREAMS).parent}; {write} >{STUB_UPSTREAMS}\n"
                     f"echo nameserver {STUB}")
        self.shell(plan.name, f"{write} >/etc/resolv.conf")

    def toggle_vpn(self, plan):
        """The VPN brings a route and a first name server. Its route has NetworkManager's metric."""
        host, near, far = plan.name, tunnel_address(plan), tunnel_address(plan, 1)
        self.vpns_up ^= {host}
        if host in self.vpns_up:
            self.connect(f"{host}-vpn", "tun0", host, "tun0")
            self.shell(f"{host}-vpn", f"ip address add {far} peer {near} dev tun0")
            self.shell(host, f"""ip link set tun0 up; ip address add {near} peer {far} dev tun0
                ip route add {subnet_of(plan.vpn)} via {far} metric 50""")
        else:
            self.shell(host, "ip link del tun0")
        self.write_name_servers(plan)

    def start_daemons(self):
        self.lab.environment["SHOAL_LAB_CONFIG"] = CONFIG
        self.lab("start", "all")
        root_file_system(self.root / "root.tar")
        for host in HOSTS:
            self.lab.shoal(host, "import", self.root / "root.tar", IMAGE)

    def restart_daemon(self, host):
        self.transcript.append(f"$ deploy/lab restart {host}")
        self.lab("restart", host)
