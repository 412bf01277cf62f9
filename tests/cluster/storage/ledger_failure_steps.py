"""The steps of the ledger search that lose a node, restore the cluster, or choose other data."""
import re

from lab import wait_until
from ledger_advice import EMPTY_WITH_YES, empty_start_remedy, other_copy_remedy
from ledger_hosts import HOSTS, WAIT_SECONDS
from ledger_move_steps import POLL_SECONDS, MoveWorld
from search import Violation


class FailureWorld(MoveWorld):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.type("h1", "shoal update --dispatcher-heartbeat 2s", check=True)
        self.deployed_file = None

    def do_deploy(self, host):
        super().do_deploy(host)
        self.deployed_file = self.project.compose_file()

    def start_from_a_running_database(self):
        self.do_activate()
        if (self.deployed_file != self.project.compose_file() or self.means_other_data()
                or not self.serving_host()):
            self.do_deploy("h1")

    def ask_for(self, rows, command):
        """Runs a command that names a copy with these rows. Returns whether it has succeeded."""
        self.ledger.asked.append(rows)
        if self.type("h1", command)[0] != 0:
            self.ledger.asked.clear()
            return False
        return True

    def rows_on(self, host):
        return self.hosts.rows_on_disk(host, self.ledger.storage)

    def do_kill_server(self):
        for server in self.hosts.servers():
            if server.is_task and server.deployed_name == self.project.deployed_name:
                self.type(server.host, f"shoal kill {server.name}")

    def do_lose(self, how, remedy):
        """Powers off, drains or removes the data's node, follows a remedy, and brings it back."""
        self.start_from_a_running_database()
        if how != "drain" and self.ledger.host in self.MANAGERS:  # The others have no quorum.
            self.do_move(HOSTS.index("h3") - HOSTS.index(self.ledger.host), "h1")
        node = self.ledger.host
        if how == "drain":
            self.do_drain(node)
        elif node in self.MANAGERS:
            return  # These programs cannot move it.
        else:
            self.hosts.power_off(node)
        if how == "remove":
            self.type("h1", f"shoal node rm --force {node}", check=True)
        if text := self.await_outcome(without=node):
            self.start_elsewhere(remedy, text, node)
        self.do_activate()
        if how != "drain":
            self.hosts.power_on(node)
        if how == "remove":
            self.type(node, "shoal leave --force", check=True)
            token = self.hosts.lab.shoal("h1", "join-token", "-q", "worker").stdout.strip()
            self.type(node, f"shoal join --token {token} {self.hosts.env['h1']['ADDRESS']}",
                      check=True)
        self.hosts.await_nodes()
        self.recover()

    def start_elsewhere(self, remedy, text, lost):
        """If the warning does not offer the remedy, the operator waits for the node."""
        name = self.project.deployed_name
        holders = [host for host in HOSTS if host != lost and self.rows_on(host)]
        if remedy == "release" and (command := empty_start_remedy(text)):
            rows = []
        elif remedy == "copy" and (offer := other_copy_remedy(text)):
            command, rows = offer[0], self.rows_on(offer[1])
        elif remedy == "label" and holders:
            label = f"shoal.data-nodes=1={self.hosts.node_id(holders[0])}"
            command = f"shoal service update --label-add {label} {name}"
            rows = self.rows_on(holders[0])
        else:
            return
        if self.ask_for(rows, f"{command} --detach"):
            text = self.await_outcome(text, lost)
        for _ in HOSTS:
            if in_the_way := re.search(r"path (\S+) on node (h\d) has files: move them away", text):
                path, host = in_the_way.groups()
                self.type(host, f"mv {path} {path}.away{next(self.suffixes)} && mkdir {path}")
                text = self.await_outcome(text, lost)
        # A constraint in the file may allow no other node.
        if text and remedy != "label" and not self.project.constraint:
            raise Violation("dead end", f"`{command}` does not start the service:\n{text}")

    def do_restore(self, *offsets):
        """Backs up, moves the database by each offset, and loses the managers' state."""
        self.start_from_a_running_database()
        others, backup = self.MANAGERS[1:], f"/srv/backup{next(self.suffixes)}"
        for host in others:
            self.type("h1", f"shoal node demote {host}", check=True)
            self.await_role(host, "worker")
        self.type("h1", f"shoal backup {backup}", check=True)
        for offset in filter(int, offsets):
            self.do_move(offset, "h1")
        self.hosts.control("stop", "--daemon-only", "h1")
        self.type("h1", "shoal-state reset-manager /var/lib/shoal", check=True)
        self.hosts.control("start", "h1")
        self.type("h1", f"shoal restore {backup} --advertise-addr "
                        f"{self.hosts.env['h1']['ADDRESS']}", check=True)
        self.recover()
        for host in others:
            wait_until(lambda: self.type("h1", f"shoal node promote {host}", check=True),
                       f"{host} is promoted", WAIT_SECONDS, POLL_SECONDS)
            self.await_role(host, "manager")
        self.hosts.await_nodes()

    def await_role(self, host, role):
        def has_role():
            node = self.hosts.get(f"/nodes/{self.hosts.node_id(host)}")
            is_manager = self.hosts.get("/info", host)["Swarm"]["ControlAvailable"]
            return bool(node.get("ManagerStatus")) == is_manager == (role == "manager")
        wait_until(has_role, f"{host} is a {role}", WAIT_SECONDS, POLL_SECONDS)

    def do_use_copy(self, number):
        """Starts from another copy that `volume ls` shows. A move makes one, if there is none."""
        if not self.cluster_runs_moves:
            return
        self.start_from_a_running_database()
        if not any(self.rows_on(self.other_host(offset)) for offset in (1, 2)):
            self.do_move(1, "h1")
        _, output = self.type("h1", "shoal volume ls --all-nodes --format '{{.Node}} {{.Name}}'",
                              check=True)
        own = self.ledger.storage
        listed = re.findall(rf"^(h\d) ({re.escape(own)}(?:\.set-aside\S*)?)$", output, re.MULTILINE)
        if copies := sorted(set(listed) - {(self.ledger.host, own)}):
            host, name = copies[int(number) % len(copies)]
            command = f"shoal service use-copy {self.project.deployed_name} {host}"
            rows = self.hosts.rows_on_disk(host, name)
            if self.ask_for(rows, command if name == own else f"{command} {name}"):
                self.recover()
                if self.ledger.host != host:
                    raise Violation("false choice", f"the database runs on {self.ledger.host}")

    def do_remount(self, answer, host):
        """Mistypes the mount's source. If that is refused, restores it or confirms with --yes."""
        if self.project.storage == "anonymous":
            return
        self.start_from_a_running_database()
        before, self.project.volume = self.project.volume, f"data{next(self.suffixes)}"
        self.hosts.save_project()
        self.releases.requested.add(self.project.release)
        _, output = self.type(host, "shoal deploy")
        self.client.check()
        if answer == "yes" and EMPTY_WITH_YES in output:
            ledgers, left = self.client.ledgers, self.ledger
            self.project.ledger_suffix = f"-{self.project.volume}"
            self.hosts.save_project()
            self.do_deploy(host)
            self.client.check_starts()
            # A rollback restores the earlier name of the ledger, but must keep the new storage.
            ledgers.update({name: self.ledger for name, each in ledgers.items() if each is left})
        else:
            self.project.volume = before
            self.hosts.save_project()
