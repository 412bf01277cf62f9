"""The steps of the ledger search that move the database, and the waits that they share."""
import json
import re
import time

from lab import wait_until
from ledger_advice import first_remedy
from ledger_hosts import HOSTS, WAIT_SECONDS
from ledger_release_steps import ReleaseWorld
from ledger_world import MAX_REMEDIES, is_blocked
from search import Violation

POLL_SECONDS = 1
ADVICE_SECONDS = 3  # The operator follows only advice that lasts so long.
REMEDY_SECONDS = 45  # Advice may stay so long after it was followed.


class MoveWorld(ReleaseWorld):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.cluster_runs_moves = "--replace" in self.hosts.lab.shoal(
            "h1", "service", "move", "--help", check=False).stdout

    def latest_tasks(self):
        """Returns the database's last two tasks, the newest first."""
        tasks = self.hosts.get("/tasks", filters={"service": [self.project.deployed_name]})
        return sorted(tasks or [], key=lambda task: task["CreatedAt"], reverse=True)[:2]

    def serving_host(self):
        """Returns the host on which the newest task runs, as both manager and host say, or ""."""
        service = self.hosts.services().get(self.project.deployed_name)
        tasks = self.latest_tasks() if service else []
        if not tasks or not tasks[0]["Status"]["State"] == tasks[0]["DesiredState"] == "running":
            return ""
        if (service.get("UpdateStatus") or {}).get("State") in ("updating", "rollback_started"):
            return ""
        container = tasks[0]["Status"]["ContainerStatus"]["ContainerID"]
        return next((server.host for server in self.hosts.servers()
                     if server.id == container and not server.is_ending()), "")

    def advice(self):
        """Returns why the database does not run as it should, or ""."""
        tasks = self.latest_tasks()
        if len(tasks) > 1 and tasks[0]["DesiredState"] == "ready" and (
                tasks[1]["Status"]["State"] == "rejected"):
            return tasks[1]["Status"]["Err"]  # The next attempt waits for its restart delay.
        if tasks and is_blocked(status := tasks[0]["Status"]):
            return status.get("Err") or status["Message"]
        if not tasks or tasks[0]["Status"]["State"] != "running":
            return ""
        # An update can wait while the old task runs.
        status = json.loads(self.hosts.lab.shoal("h1", "status", "--json", check=False).stdout)
        return next((f"{each['Cause']}: {each['Remedy']}" for each in status.get("Health") or []
                     if each["Code"] == "slot-waiting"
                     and re.search(rf"\b{self.project.deployed_name}\b", each["Remedy"])), "")

    def await_outcome(self, followed="", without=""):
        """Returns "" once the database runs on a host other than `without`, or else the advice."""
        first_seen = {}

        def outcome():
            if self.serving_host() not in ("", without):
                return [""]
            self.client.check_starts()
            text = self.advice()
            seconds = time.monotonic() - first_seen.setdefault(text, time.monotonic())
            # After a restore, all hosts are on, and their reports end that wait.
            lasts = seconds >= (REMEDY_SECONDS if text == followed else ADVICE_SECONDS)
            return [text] if text and lasts and "after the recovery" not in text else None
        (text,) = wait_until(outcome, "the database runs, or its task says why not", WAIT_SECONDS,
                             POLL_SECONDS)
        if text:
            self.hosts.note(text)
        self.client.check()
        return text

    def recover(self):
        """Follows the remedies that keep the data, which must bring the database back."""
        text = ""
        for _ in range(MAX_REMEDIES):
            followed, text = text, self.await_outcome(followed=text)
            if not text:
                return
            if text == followed:
                break
            if not (remedy := first_remedy(text, self.ledger.host)):
                continue
            self.follow("h1", *remedy)
            if remedy[0] == "constrain":
                self.submit()
        raise Violation("dead end", f"the advice does not bring the service back:\n{text}")

    def submit(self):
        self.do_deploy("h1")

    def other_host(self, offset):
        return HOSTS[(HOSTS.index(self.ledger.host) + int(offset)) % len(HOSTS)]

    def move_command(self, offset):
        """Returns the new node and the command, or None if there is nothing to move."""
        if not self.hosts.keeps_releases or not self.is_deployed() or not self.ledger.host:
            return None
        node = self.other_host(offset)
        if node in self.hosts.drained():
            self.do_activate()
        return node, f"shoal service move {self.project.deployed_name} {node}"

    def checked_move_command(self, offset, host):
        """Follows the remedies of a dry run, so that the move itself begins."""
        if move := self.move_command(offset):
            command = self.insist(host, f"{move[1]} --dry-run")[2]
            return move[0], command.replace(" --dry-run", "")
        return None

    def finish_move(self, host, node, command):
        code, output, _ = self.insist(host, command)
        if code != 0:
            raise Violation("failed move", output)
        for server in self.settle():
            if server.deployed_name == self.project.deployed_name and server.host != node:
                raise Violation("false move", f"{server.name} runs on {server.host}")

    def do_move(self, offset, host):
        if move := self.move_command(offset):
            self.finish_move(host, *move)

    def do_abandon_move(self, offset, host, seconds, how):
        """Kills or interrupts the command. A cluster that runs the move must finish it alone."""
        if move := self.checked_move_command(offset, host):
            was_running = self.serving_host()
            _, output = self.type(host, move[1], interrupt_after=float(seconds), kill=how == "kill")
            if self.cluster_runs_moves and was_running and "Moving" in output:
                wait_until(lambda: self.serving_host() == move[0], "the cluster finishes the move",
                           WAIT_SECONDS, POLL_SECONDS)
            self.client.check()
            self.finish_move(host, *move)

    def do_disturb_move(self, offset, host, seconds, victim):
        """Restarts the daemon of the old or the new node. A second attempt must succeed."""
        if move := self.checked_move_command(offset, host):
            node = move[0] if victim == "new" else self.ledger.host

            def restart():
                for command in ("kill", "start"):
                    self.hosts.control(command, node)
            self.type(host, move[1], interrupt_after=float(seconds), interrupt=restart)
            self.hosts.await_nodes()
            self.settle()
            if self.cluster_runs_moves:
                self.type(host, move[1])  # It may follow the first attempt, which may fail.
                self.settle()
            self.finish_move(host, *move)
