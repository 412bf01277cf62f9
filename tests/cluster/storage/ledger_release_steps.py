"""The steps of the ledger search that fail a release, go back, or move the database."""
from ledger_hosts import HOSTS
from ledger_world import DEPLOY_WAIT_SECONDS, DRAINED_WAIT_SECONDS, World
from search import Violation


class ReleaseWorld(World):
    """With the programs of 0.5.0, it leaves out the steps whose commands they lack."""

    def start_from_a_working_project(self, host):
        self.do_activate()
        self.do_deploy(host)

    def do_broken_release(self, host):
        """The migration and `worker` succeed, and `web` does not start."""
        if not self.project.has_application:
            return self.do_release(host)
        self.start_from_a_working_project(host)
        self.project.release += 1
        self.project.is_broken = True
        self.hosts.save_project()
        self.releases.requested.add(self.project.release)
        self.releases.broken.add(self.project.release)
        code, output = self.type(self.manager(host), "shoal deploy")
        if code == 0:
            raise Violation("false success", "a deployment succeeds, and `web` does not start")
        self.settle()
        if self.hosts.keeps_releases:
            self.releases.check_failure_report(self.project.name, output)
        self.project.release += 1
        self.project.is_broken = False
        self.hosts.save_project()

    def do_rollback_web(self, host):
        name = f"{self.project.name}_web"
        if self.project.has_application:
            if not self.hosts.services().get(name, {}).get("PreviousSpec"):
                self.do_deploy(host)
                self.do_release(host)
            self.type(host, f"shoal service rollback --detach {name}")

    def do_rollback_project(self, host, interrupt_after="never"):
        if not self.hosts.keeps_releases:
            return
        drained = self.hosts.drained()
        seconds = DRAINED_WAIT_SECONDS if drained else 3 * DEPLOY_WAIT_SECONDS
        command = f"shoal project rollback -p {self.project.name} --wait-timeout {seconds}"
        if interrupt_after != "never":
            self.type(host, command, interrupt_after=float(interrupt_after))
        code, output = self.type(host, command)
        if code == 0:
            self.settle()
            self.releases.check_returned(self.project.name)
        elif code != 3 and not drained:  # 3: There is no such release.
            raise Violation("failed rollback", output)

    def move_command(self, offset):
        """Returns the new node and the command, or None if there is nothing to move."""
        if not self.hosts.keeps_releases or not self.is_deployed() or not self.ledger.host:
            return None
        node = HOSTS[(HOSTS.index(self.ledger.host) + int(offset)) % len(HOSTS)]
        if node in self.hosts.drained():
            self.do_activate()
        return node, f"shoal service move {self.project.deployed_name} {node}"

    def finish_move(self, host, node, command):
        code, output = self.insist(host, command)
        if code != 0:
            raise Violation("failed move", output)
        for server in self.settle():
            if server.deployed_name == self.project.deployed_name and server.host != node:
                raise Violation("false move", f"{server.name} runs on {server.host}")

    def do_move(self, offset, host):
        if move := self.move_command(offset):
            self.finish_move(host, *move)

    def do_abandon_move(self, offset, host, seconds):
        if move := self.move_command(offset):
            self.type(host, move[1], interrupt_after=float(seconds))

    def do_disturb_move(self, offset, host, seconds, victim):
        """Restarts the daemon of the old or the new node. A second attempt must succeed."""
        if move := self.move_command(offset):
            node = move[0] if victim == "new" else self.ledger.host

            def restart():
                for command in ("kill", "start"):
                    self.hosts.control(command, node)
            self.type(host, move[1], interrupt_after=float(seconds), interrupt=restart)
            self.hosts.await_nodes()
            self.settle()
            self.finish_move(host, *move)
