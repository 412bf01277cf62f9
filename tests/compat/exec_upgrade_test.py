#!/usr/bin/env python3
"""`shoal service exec` names the daemon that is too old, until the cluster is upgraded."""
from releases import BIN, for_releases
from containers import ContainerdTest, root_file_system
from lab import Refused, main, wait_until
from upgrade_test import ReleasedLab


@for_releases(until=(0, 2, 0))
class ExecUpgrade(ReleasedLab, ContainerdTest):
    """h1 is the first leader, and the task runs on the worker h4."""
    HOSTS = 4
    MANAGERS = 3

    def expect(self, code, text):
        def answers():
            done = self.lab.on("h2", BIN / "shoal", "service", "exec", "web", "echo", "hello",
                               check=False)
            if done.returncode != code or text not in done.stdout + done.stderr:
                raise Refused(done)
            return True
        wait_until(answers, text)

    def test_each_old_daemon_on_the_way_is_named(self):
        root_file_system(self.files / "root.tar")
        self.lab.shoal("h4", "import", self.files / "root.tar", "box")
        self.lab.shoal("h1", "service", "create", "-q", "--name", "web", "--stop-signal", "KILL",
                       "--constraint", "node.hostname==h4", "box", "sleep", "1000")
        self.expect(125, "is older than this command")
        self.upgrade_manager("h2")
        self.expect(125, "the leader is too old")
        for host in ("h3", "h1"):
            self.upgrade_manager(host)
        self.expect(125, "node h4 runs an older shoald, which does not support")
        self.replace_daemon("h4", BIN)
        self.expect(0, "hello\n")


if __name__ == "__main__":
    main()
