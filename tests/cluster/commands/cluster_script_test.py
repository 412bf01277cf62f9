#!/usr/bin/env python3
"""The decisions of deploy/cluster, with real daemons and apt, but mocks of ssh and dpkg.

tests/package/ssh_test.py runs it with the real programs.
"""
import ast
import os
import shutil
import sys
import tempfile
from pathlib import Path

import search_path  # noqa: F401
from containers import ContainerdTest, main
from lab import SOURCE, run

sys.path.append(str(SOURCE / "tests/package"))

from built import oldest_python  # noqa: E402
from private_apt import PrivateApt, write_script  # noqa: E402

UNPACK = """
hostname >>"$MOCKS/installed"
echo "$*" >"$MOCKS/unpacked"
echo 2 >/run/version
rm -f /run/empty
[ ! -e /run/breaks ] || kill "$(cat /run/breaks)"
"""
# A host with the file /run/empty seems to have no Shoal.
MOCKS = {
    "ssh": """
echo "$*" >>"$MOCKS/commands"
while [ "$1" != -- ]; do shift; done
[ "$2" != nobody ] || { echo 'No route to host' >&2; exit 255; }
[ "$2" != root@cloud ] || { echo 'Please login as the user "debian".'; exit 142; }
exec "$LAB" exec "${2#*@}" -- sh -c "mkdir -p /run/systemd/system; PATH=$MOCKS:\\$PATH; $3"
""",
    "dpkg-query": """
case $* in *' shoal') ;; *) exec /usr/bin/dpkg-query "$@" ;; esac
[ -e /run/empty ] || echo "installed $(cat /run/version || echo 1)"
""",
    "shoal": '[ ! -e /run/empty ] && PATH=${PATH#*:} exec shoal "$@"',
    "curl": """
[ -s /run/refusals ] || exec /usr/bin/curl "$@"
printf '{"message": "not today"}%s' "$(head -n 1 /run/refusals)"
sed -i 1d /run/refusals
""",
    "docker": "exit 1",
    "package": """
echo "$*" >>"$MOCKS/builds"
install -Dt "$MOCKS/../build/package" "$MOCKS"/*.deb
""",
}


class ClusterScript(ContainerdTest):
    HOSTS = 5
    JOIN = False

    def setUp(self):
        self.mocks = Path(self.enterContext(tempfile.TemporaryDirectory())) / "deploy"
        shutil.copytree(SOURCE / "deploy", self.mocks, ignore=shutil.ignore_patterns("containerd"))
        for name, text in MOCKS.items():
            write_script(self.mocks / name, text)
        (self.mocks.parent / "CMakeLists.txt").write_text("project(shoal VERSION 2 LANGUAGES C)\n")
        self.git("init")
        self.git("commit", "--allow-empty", "-m", "empty")
        self.git("tag", "v2")
        self.apt = PrivateApt(self.mocks.parent / "apt", UNPACK)
        self.arch = run("dpkg", "--print-architecture").stdout.strip()
        self.deb = self.apt.build(self.mocks / f"shoal_2_{self.arch}.deb", "shoal", 2, "library")
        self.script = [oldest_python(), self.mocks / "cluster"]
        self.environment = {**self.lab.environment, **self.apt.environment, "MOCKS": self.mocks,
                            "LAB": self.lab.PROGRAM, "PATH": f"{self.mocks}:{os.environ['PATH']}"}

    def git(self, *arguments):
        run("git", "-c", "user.name=test", "-c", "user.email=test@example.com", *arguments,
            cwd=self.mocks.parent, env={**os.environ, "GIT_CONFIG_GLOBAL": os.devnull})

    def cluster(self, arguments, fails=False):
        done = run(*self.script, *arguments.split(), check=False, timeout=300, env=self.environment)
        self.assertEqual(done.returncode, int(fails), done.stdout + done.stderr)
        return done.stderr if fails else done.stdout

    def nodes(self, field):
        return {node["Hostname"]: node[field]
                for node in self.lab.json("h1", "node", "ls", "--json")}

    def test_0_a_busy_server_with_a_public_interface(self):
        self.lab.on("h5", "sh", "-ec", "touch /run/empty; ip link add public up type bridge; "
                    "ip address add 192.88.99.1/32 dev public")
        code, output = self.apt.run_while_locked(
            "lists/lock", [*self.script, "up", "h5", "--interface", "public"], env=self.environment)
        self.assertEqual(code, 0, output)
        self.assertRegex(output, "h5: waiting up to 900 s for the lock .*lists/lock")
        self.assertIn("192.88.99.1 is a public address", output)
        self.lab.shoal("h5", "network", "create", "-d", "overlay", "net")
        self.assertIn("encrypted", self.lab.json("h5", "network", "inspect", "net")[0]["Options"])

    def test_1_no_host_changes_unless_all_are_fit(self):
        self.lab.on("h1", "touch", "/run/empty")
        for hosts, message in (("h1 nobody", "cannot reach nobody over SSH: No route to host"),
                               ("h1 root@cloud", 'login: Please login as the user "debian".'),
                               ("h1 h2 root@h2", "root@h2 is named twice"),
                               ("h1 h5", "h5 belongs to another cluster"),
                               ("h1 --interface eht0", 'h1 has no interface "eht0"'),
                               ("h1 --interface lo", "needs exactly one address"),
                               (f"h1 --package {SOURCE}/README.md", "is not a package")):
            self.assertIn(message, self.cluster(f"up {hosts}", fails=True))
        self.apt.set_installed(("other", 1, "absent"))
        self.assertIn("apt cannot install anything on h1", self.cluster("up h1", fails=True))
        self.assertFalse((self.mocks / "builds").exists())
        self.lab.on("h1", "rm", "/run/empty")
        self.assertEqual(self.lab.json("h1", "status", "--json")["Membership"], "inactive")

    def test_2_a_second_run_adds_only_the_new_hosts(self):
        # Only the first of these two errors can pass.
        self.lab.on("h2", "sh", "-c", "(echo 503; echo 409) >/run/refusals")
        self.assertIn("h2 cannot join: not today\n", self.cluster("up h1 h2", fails=True))
        self.lab.on("h2", "test", "!", "-s", "/run/refusals")
        self.assertIn("needs Compose 2", self.cluster("up h1 h2 --managers 3"))
        before = self.nodes("ID")
        self.assertIn("h2: already a manager", self.cluster("up h1 h2 h3 h4 --managers 3"))
        self.assertLess(before.items(), self.nodes("ID").items())
        self.assertEqual(self.nodes("Role"),
                         {"h1": "manager", "h2": "manager", "h3": "manager", "h4": "worker"})
        self.assertNotRegex((self.mocks / "commands").read_text(),
                            "SWMTKN|HostKeyChecking|encrypt")
        self.assertIn("name a manager first", self.cluster("up h4 h1", fails=True))
        self.assertIn("another cluster", self.cluster("upgrade h1 h5", fails=True))

    def test_3_an_upgrade_stops_at_a_broken_node_and_resumes(self):
        states = self.nodes("ManagerStatus")
        order = sorted(self.hosts[:3], key=lambda host: states[host] == "Leader")
        broken, installed = order[1], self.mocks / "installed"
        self.lab.on(broken, "sh", "-c", f"echo {self.lab.env(broken)['PID']} >/run/breaks")
        self.assertIn("The upgrade has stopped at this node",
                      self.cluster("upgrade h1 h4 h2 h3 --timeout 5", fails=True))
        self.assertIn(f"shoald does not answer on {broken}",
                      self.cluster("upgrade h1 h4 h2 h3", fails=True))
        self.assertEqual(installed.read_text().split(), order[:2])
        self.lab("start", broken)
        self.cluster("upgrade h1 h4 h2 h3")
        self.assertEqual(installed.read_text().split(), [*order, "h4"])
        self.assertEqual((self.mocks / "builds").read_text(), f"--arch {self.arch}\n")

    def test_4_an_upgrade_is_refused_before_the_build(self):
        self.apt.set_installed(("shoal", 1), selection="hold")
        for version, message in (3, "cannot return to 2"), (1, "`apt-mark unhold shoal`"):
            self.lab.on("h5", "sh", "-c", f"echo {version} >/run/version")
            self.assertIn(message, self.cluster("upgrade h5", fails=True))
        self.assertFalse((self.mocks / "builds").exists())

    def test_5_debug_symbols_are_upgraded_with_the_programs(self):
        self.apt.set_installed(("shoal", 1), ("shoal-dbgsym", 1, "shoal (= 1)"))
        symbols = self.mocks / f"shoal-dbgsym_2_{self.arch}.deb"
        upgrade = f"upgrade h5 --package {self.deb}"
        self.assertRegex(self.cluster(upgrade, fails=True), f"provide {symbols}.*\nNo host was")
        self.apt.build(symbols, "shoal-dbgsym", 2, "shoal (= 2)")
        self.cluster(upgrade)
        self.assertIn("shoal-dbgsym.deb", (self.mocks / "unpacked").read_text())

    def test_6_the_code_suits_python_3_9(self):
        """The other cases run that version only if this machine has it."""
        for path in SOURCE.glob("deploy/servers/*.py"):
            text = path.read_text()
            nodes = ast.walk(ast.parse(text, feature_version=(3, 9)))
            if any(isinstance(node, ast.BitOr) for node in nodes):
                self.assertIn("from __future__ import annotations", text, path)


if __name__ == "__main__":
    main()
