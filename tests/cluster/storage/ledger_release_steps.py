"""The steps of the ledger search that fail a release, or go back."""
from ledger_world import DEPLOY_WAIT_SECONDS, DRAINED_WAIT_SECONDS, World
from search import Violation


class ReleaseWorld(World):
    """With older programs, it and its subclasses leave out the steps whose commands they lack."""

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
