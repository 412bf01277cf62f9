"""The steps of the ledger search. Each do_NAME method is one thing that an operator does.

No step deletes data, and none does what would also harm the data on Docker without Swarm. A step
that asks for an empty start or for another copy says so in Ledger.asked.
"""
import itertools
import json
import time

from lab import wait_until
from ledger_advice import EMPTY_WITH_YES, first_remedy
from ledger_client import Client
from ledger_hosts import HOSTS, MANAGERS, WAIT_SECONDS, Hosts
from ledger_project import Project
from ledger_releases import Releases
from search import Violation

MAX_REMEDIES = 6  # A deployment can have several obstacles, and each attempt removes one.
DEPLOY_WAIT_SECONDS = WAIT_SECONDS // MAX_REMEDIES  # After a timeout, the next attempt waits on.
DRAINED_WAIT_SECONDS = 3  # for a deployment whose task is expected to find no node
RETRY_SECONDS = 3


def is_blocked(status):
    return (status.get("Err") and status["State"] != "failed") or first_remedy(status["Message"])


class World:
    HOSTS = HOSTS
    MANAGERS = MANAGERS

    def __init__(self, lab, transcript, storage, restart, services="database"):
        self.project = Project(storage, restart, has_application=services == "application")
        self.hosts = Hosts(lab, transcript, self.project, self.MANAGERS)
        self.client = Client(self.hosts, self.project)
        self.releases = Releases(self.hosts, self.client)
        self.type = self.hosts.type
        self.suffixes = itertools.count(2)

    def take(self, name, *arguments):
        getattr(self, "do_" + name.replace("-", "_"))(*arguments)
        if self.settle():
            self.releases.check_migrations(may_repeat=name in ("start", "restart"))
        self.client.end_step()

    def finish(self):
        """Whatever has happened, a deployment must bring back every row."""
        self.do_deploy("h1")

    @property
    def ledger(self):
        return self.client.ledgers[self.project.ledger]

    def is_deployed(self):
        return self.project.deployed_name in self.hosts.services()

    def node(self, name):
        """The name `data` stands for the host that has the ledger."""
        return (self.ledger.host or "h1") if name == "data" else name

    def manager(self, name):
        """Until a stack has used them, only their host knows of a bind or an anonymous volume."""
        if self.project.storage != "named" and self.project.name not in self.ledger.stacks:
            return self.ledger.host or name
        return name

    def container_holds_ledger(self):
        """Removing Compose's container gives up its anonymous volume."""
        return self.project.storage == "anonymous" and not self.ledger.stacks

    def settle(self):
        """Waits until each service runs or gives a reason, and returns the servers that answer."""
        def is_steady(name, service):
            if name in self.hosts.stopped():
                return True
            tasks = sorted(self.hosts.get("/tasks", filters={"service": [name]}),
                           key=lambda task: task["CreatedAt"])
            latest = [task["Status"] for task in tasks[-2:]]
            if any(status["State"] == "rejected" for status in latest) or (
                    latest and is_blocked(latest[-1])):
                return True
            update = (service.get("UpdateStatus") or {}).get("State")
            states = [status["State"] for status in latest]
            if name.endswith("_migrate"):
                return all(state in ("complete", "failed", "shutdown") for state in states)
            if name.endswith(("_web", "_worker")):
                return update not in ("updating", "rollback_started") and any(
                    task["Status"]["State"] in ("running", "failed") for task in tasks)
            return update not in ("updating", "rollback_started") and any(
                server.is_task and server.deployed_name == name and not server.is_ending()
                for server in self.hosts.servers())
        wait_until(lambda: all(itertools.starmap(is_steady, self.hosts.services().items())),
                   "each service runs, or its task says why not", WAIT_SECONDS, pause=0.5)
        return self.client.check()

    def expect_service(self):
        wait_until(lambda: any(server.is_task and server.deployed_name == self.project.deployed_name
                               and self.client.check_name(server) for server in self.settle()),
                   f"{self.project.deployed_name} answers", WAIT_SECONDS, pause=1)

    def insist(self, host, command):
        """Follows the remedies of a move that is refused. Also returns the command's last form."""
        followed = []
        for _ in range(MAX_REMEDIES):
            code, output = self.type(host, command)
            if code == 0 or "service move" not in command:
                break
            remedy = first_remedy(output, self.ledger.host)
            if "add --replace" in output and "--replace" not in command:
                command += " --replace"  # It names the files to set aside, and none to start from.
            elif "try again when the move has ended" in output:
                time.sleep(RETRY_SECONDS)
            elif remedy and remedy[0] == "command" and remedy not in followed:
                followed.append(remedy)
                self.type(host, remedy[1])
            else:
                break
        return code, output, command

    def follow(self, host, kind, argument, there):
        if kind == "command":
            self.insist(there or host, argument)
        elif kind == "activate":
            self.do_activate()
        elif kind == "constrain":
            before = self.project.constraint
            self.do_constrain(argument if argument in HOSTS else "data")
            if self.project.constraint == before:
                self.do_activate()  # The advice is to change the constraint or the node.
        elif kind == "wait":
            self.do_doctor(host)

    def do_deploy(self, host):
        """Follows the advice of each refusal, which must bring the service back."""
        host, flags = self.manager(host), []
        self.releases.requested.add(self.project.release)
        for attempt in range(MAX_REMEDIES):
            drained = attempt == 0 and self.hosts.drained()
            seconds = DRAINED_WAIT_SECONDS if drained else DEPLOY_WAIT_SECONDS
            code, output = self.type(
                host, " ".join([f"shoal deploy --wait-timeout {seconds}", *flags]))
            if code == 0:
                return self.expect_service()
            self.client.check()
            if EMPTY_WITH_YES in output and "--yes" not in flags and self.means_other_data():
                flags.append("--yes")
                self.ledger.asked.append([])
                continue
            remedy = first_remedy(output, self.ledger.host)
            if not remedy:
                break
            if remedy[0] == "prune":
                flags.append("--prune")
            elif remedy[0] == "project":
                flags.append(f"-p {remedy[1]}")
                self.project.name = remedy[1]  # Later commands read the name from the file.
                self.hosts.save_project()
            elif remedy[0] == "move":
                host = self.node("data")
            else:
                self.follow(host, *remedy)
        raise Violation("dead end", f"the advice does not bring the service back:\n{output}")

    def means_other_data(self):
        """Returns whether the operator has changed the file to leave the deployed ledger."""
        service = self.hosts.services().get(self.project.deployed_name)
        return service and self.ledger is not self.client.ledgers[
            service["Spec"]["TaskTemplate"]["ContainerSpec"]["Labels"]["ledger"]]

    def do_release(self, host):
        self.project.release += 1
        self.hosts.save_project()
        self.do_deploy(host)

    def do_doctor(self, host):
        """Follows the remedy of each finding about a service."""
        self.hosts.transcript.append(f"{host}$ shoal doctor")
        report = json.loads(self.hosts.lab.shoal(host, "doctor", "--json", check=False).stdout)
        for finding in report["Findings"]:
            if finding["Code"] == "no-failover":  # Its label is for services without data to lose.
                continue
            if not any(name in json.dumps(finding) for name in self.hosts.services()):
                continue
            self.hosts.transcript.append(f"    {finding['Summary']} {finding['Remedy']}")
            if remedy := first_remedy(finding["Remedy"], self.ledger.host):
                self.follow(host, *remedy)

    def start_with_compose(self, host, words, **options):
        host = self.manager(host)
        # Docker too would run Compose's containers of the old and the new name side by side.
        for server in self.hosts.servers(stopped=True):
            if not server.is_task and server.deployed_name != self.project.deployed_name:
                self.type(server.host, f"shoal rm -f {server.name}", check=True)
        if words.startswith("up") and not self.is_deployed():
            self.releases.requested.add(self.project.release)
        self.type(host, f"shoal compose {words}", **options)

    def do_up(self, host):
        self.start_with_compose(host, "up -d")

    def do_run_app(self, host):
        self.start_with_compose(host, "run --rm -T app")

    def do_run_server(self, host):
        """Without a deployment, Docker too would start a second server."""
        if self.is_deployed():
            self.start_with_compose(host, f"run --rm -T -e EXIT_AT_ONCE=1 {self.project.service}")

    def check_reader(self, host, words):
        """The command may be refused, but must not show a part of the deployed ledger."""
        if not self.is_deployed():
            return
        code, output = self.type(host, f"shoal compose {words} -T {self.project.service} "
                                       "sh -c 'sed s/^/row:/ /data/rows; true'")
        if code == 0 and any(f"row:{row}" not in output.split() for row in self.ledger.rows):
            raise Violation("empty start", f"`compose {words}` does not see every row")

    def do_exec(self, host):
        self.check_reader(host, "exec")

    def do_run_reader(self, host):
        """As in Compose, a one-off container gets new anonymous volumes."""
        if self.project.storage != "anonymous":
            self.check_reader(host, "run --rm")

    def do_stop(self, host):
        code, _ = self.type(host, "shoal compose stop")
        if code == 0 and self.is_deployed() and any(
                server.is_task and server.deployed_name == self.project.deployed_name
                and not server.is_ending() for server in self.hosts.servers()):
            raise Violation("false stop", "`compose stop` succeeds, and the server still runs")

    def do_start(self, host, verb="start"):
        if self.is_deployed() and self.type(host, f"shoal compose {verb}")[0] == 0:
            self.expect_service()

    def do_restart(self, host):
        self.do_start(host, "restart")

    def do_down(self, host):
        if self.container_holds_ledger():
            return self.do_stop(host)
        self.type(host, "shoal compose down")

    def do_stack_rm(self, host, **options):
        self.type(host, f"shoal stack rm {self.project.name}", **options)

    def do_interrupt(self, command, host, seconds):
        options = {"interrupt_after": float(seconds)}
        if command == "up":
            self.start_with_compose(host, "up -d", **options)
        elif command == "stack-rm":
            self.do_stack_rm(host, **options)
        else:
            self.project.release += 1
            self.hosts.save_project()
            self.releases.requested.add(self.project.release)
            self.type(self.manager(host), "shoal deploy --prune", **options)

    def do_rename_service(self):
        self.project.service = f"db{next(self.suffixes)}"
        self.hosts.save_project()

    def do_rename_directory(self):
        if self.project.storage == "bind" and self.node("data") not in MANAGERS:
            return  # The data would not move with the checkouts.
        name = f"shop{next(self.suffixes)}"
        for host in MANAGERS:
            self.type(host, f"mv {self.project.directory} /srv/{name}", check=True)
        self.project.name, self.project.directory = name, f"/srv/{name}"
        self.hosts.save_project()

    def do_constrain(self, node):
        others = {"none": "", "worker": "node.role==worker", "manager": "node.role==manager",
                  "away": f"node.hostname!={self.node('data')}"}
        self.project.constraint = others.get(node, f"node.hostname=={self.node(node)}")
        self.hosts.save_project()

    def do_place(self, node, host):
        self.do_constrain(node)
        self.do_deploy(host)

    def do_rollback(self, host):
        if not self.is_deployed():
            self.do_deploy(host)
        if not self.hosts.services().get(self.project.deployed_name, {}).get("PreviousSpec"):
            self.do_release(host)
        self.type(host, f"shoal service rollback --detach {self.project.deployed_name}")

    def do_prune(self, node):
        if not self.container_holds_ledger():
            self.type(self.node(node), "shoal system prune --force")
        # Without a service, the volume is unused, and --all asks to delete it.
        if self.is_deployed():
            self.type(self.node(node), "shoal volume prune --all --force")

    def do_drain(self, node):
        """At most one node is drained at a time."""
        self.do_activate()
        self.type("h1", f"shoal node drain {self.node(node)}", check=True)

    def do_activate(self):
        for node in self.hosts.drained():
            self.type("h1", f"shoal node activate {node}", check=True)

    def do_reboot(self, node):
        self.hosts.reboot(self.node(node))
