"""The worlds of the ledger search whose database is no Compose project."""
from lab import wait_until
from ledger_failure_steps import FailureWorld
from ledger_hosts import HOSTS, WAIT_SECONDS
from ledger_move_steps import POLL_SECONDS


class ServiceWorld(FailureWorld):
    """Makes the database with `service create`. With one manager, two nodes can be lost."""
    MANAGERS = HOSTS[:1]

    def __init__(self, *arguments):
        super().__init__(*arguments)
        for host in HOSTS if self.project.storage == "bind" else ():
            self.type(host, f"mkdir -p {self.project.directory}/{self.project.volume}", check=True)

    def submit(self):
        name = self.project.deployed_name
        if not (service := self.hosts.services().get(name)):
            self.type("h1", self.project.create_command(), check=True)
            return
        old = set((service["Spec"]["TaskTemplate"].get("Placement") or {}).get("Constraints") or [])
        new = {self.project.constraint} - {""}
        flags = [*(f"--constraint-rm '{each}'" for each in sorted(old - new)),
                 *(f"--constraint-add '{each}'" for each in new - old)]
        self.type("h1", " ".join(["shoal service update --detach --replicas 1 --env-add",
                                  f"RELEASE={self.project.release}", *flags, name]), check=True)

    def do_deploy(self, host):
        self.submit()
        self.recover()
        self.deployed_file = self.project.compose_file()

    def do_stop(self, host):
        if self.is_deployed():
            self.type(host, f"shoal service scale --detach {self.project.deployed_name}=0",
                      check=True)

    def do_stack_rm(self, host):
        self.type(host, f"shoal service rm {self.project.deployed_name}")


class StackWorld(ServiceWorld):
    """Makes the database with a stack file."""

    def submit(self):
        self.hosts.save_project(self.project.stack_file())
        command = f"shoal stack deploy -d --resolve-image never -c compose.yaml {self.project.name}"
        # As on Swarm, it fails while the network of a removed stack is still in use.
        wait_until(lambda: self.type("h1", command, check=True), "the stack is deployed",
                   WAIT_SECONDS, POLL_SECONDS)

    def do_stack_rm(self, host):
        self.type(host, f"shoal stack rm {self.project.name}")
