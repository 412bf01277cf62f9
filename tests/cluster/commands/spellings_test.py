"""The commands of Docker's networking and Swarm tutorials, with `shoal` in place of `docker`.

The images "alpine" and "nginx" are imported from Debian's busybox, so nothing is pulled.
"""
import json
import os
import shlex
import shutil

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from idle_clock import IdleClock, daemons
from lab import run, wait_until

INVALID_ARGUMENT, NOT_FOUND, CONFLICT, UNAVAILABLE = 2, 3, 5, 9
# The tutorials use the defaults, which only make the test wait longer.
QUICK = "--stop-grace-period 0s --update-monitor 100ms"
IMAGES = {"alpine": ("-c", 'CMD ["sh"]'),
          "nginx": ("-c", 'CMD ["httpd", "-f", "-h", "/www"]', "-c", "EXPOSE 80",
                    "-c", "ENV SITE=shop", "-c", "STOPSIGNAL KILL")}


class Tutorial(ContainerdTest):
    JOIN = False

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root = cls.files / "root.tar"
        root_file_system(root)
        for host in cls.hosts:
            for name, changes in IMAGES.items():
                cls.lab.shoal(host, "import", *changes, root, name)

    def enter(self, line, host="h1", check=True):
        return self.lab.shoal(host, *shlex.split(line), check=check)

    def out(self, line, host="h1"):
        return self.enter(line, host).stdout.strip()

    def words(self, line, host="h1"):
        return sorted(self.out(line, host).split())

    def refused(self, code, words, line, host="h1"):
        done = self.enter(line, host, check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        self.assertIn(words, done.stderr)


class OneHost(Tutorial):
    HOSTS = 1

    def remove_containers(self):
        self.enter("container rm -f " + self.out("container ls -aq"), check=False)

    def test_networking_with_standalone_containers(self):
        self.addCleanup(self.remove_containers)
        self.enter("network create --driver bridge alpine-net")
        self.assertEqual(self.words("network list -f type=custom --format {{.Name}}"),
                         ["alpine-net"])
        self.enter("run -dit --name alpine1 --net alpine-net --net-alias first alpine ash")
        self.enter("container run -dit --name alpine2 --network alpine-net alpine ash")
        self.enter("run -dit --name alpine3 alpine ash")
        self.enter("network connect bridge alpine2")
        self.assertEqual(self.words("container ls --format {{.Names}}"),
                         ["alpine1", "alpine2", "alpine3"])
        self.assertEqual(self.words("container ls -f network=bridge --format {{.Names}}"),
                         ["alpine2", "alpine3"])
        self.assertIn("alpine3", self.out("network inspect bridge"))
        self.enter("container exec alpine1 ping -c 1 alpine2")
        address = self.out("container inspect alpine1 "
                           "-f='{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}'")
        self.assertIn(address, self.out("exec alpine2 ping -c 1 first"))
        self.assertRegex(address, r"^172\.")
        self.refused(CONFLICT, "alpine-net", "network rm -f alpine-net")
        self.enter("container stop -t 0 alpine1 alpine2 alpine3")
        self.assertEqual(self.out("ps -l --format {{.Names}}"), "alpine3")
        self.assertEqual(self.words("ps -n 2 --format {{.Names}}"), ["alpine2", "alpine3"])
        self.assertEqual(self.words("ps -a -f name=^/alpine1$ -f name=3 --format {{.Names}}"),
                         ["alpine1", "alpine3"])
        self.enter("container rm alpine1 alpine2 alpine3")
        self.assertEqual(self.out("network remove -f absent alpine-net"), "alpine-net")
        self.assertEqual(self.out("network ls -q -f name=alpine-net"), "")

    def test_an_interface_name_applies_to_a_stopped_container(self):
        self.enter("network create side")
        self.addCleanup(self.enter, "network rm side")
        self.enter("create --name later nginx")
        self.addCleanup(self.enter, "rm -f later")
        self.enter("network connect --ifname side0 side later")
        self.enter("start later")
        self.assertIn("side0", self.out("exec later ip link"))

    def test_published_ports(self):
        self.addCleanup(self.remove_containers)
        self.enter("run -d --name web -p 127.0.0.1:8080:80 -p 127.0.0.1:5353:53/udp nginx")
        self.assertEqual(self.out("port web"), "53/udp -> 127.0.0.1:5353\n80/tcp -> 127.0.0.1:8080")
        address = self.out("container port web 80")
        wait_until(lambda: self.lab.on("h1", "curl", "-sm2", address).stdout == "the page\n",
                   "the published port answers")
        self.refused(NOT_FOUND, "no public port '53' published for web", "port web 53")

    def test_images(self):
        self.assertEqual(len(self.words("images -aq")), 2)
        self.assertEqual(self.out("image ls nginx --format {{.Repository}}"), "nginx")
        self.assertEqual(self.out("images -f reference=alp*:latest --format {{.Repository}}"),
                         "alpine")
        self.assertEqual(self.out("images -q -f dangling=true"), "")
        self.assertRegex(self.out("image list --digests"), r"TAG +DIGEST .*\n.* sha256:")
        (image,) = json.loads(self.out("image inspect nginx"))
        self.assertEqual(image["Id"], self.out("images -q --no-trunc nginx:latest"))
        self.assertEqual(image["RepoTags"], ["nginx:latest"])
        self.assertEqual(image["Config"]["Cmd"], ["httpd", "-f", "-h", "/www"])
        self.assertEqual(image["Config"]["ExposedPorts"], {"80/tcp": {}})
        self.assertIn("SITE=shop", image["Config"]["Env"])
        self.assertEqual(len(image["RootFS"]["Layers"]), 1)
        self.enter(f"image import {self.files}/root.tar spare")
        self.enter("image rm spare")
        self.refused(NOT_FOUND, "No such image", "image inspect spare")

    def test_info_and_version(self):
        self.addCleanup(self.remove_containers)
        self.enter("container create alpine")
        self.enter("run -d nginx")
        info = json.loads(self.out("system info --format '{{json .}}'"))
        wanted = {"Containers": 2, "ContainersRunning": 1, "ContainersStopped": 1, "Images": 2,
                  "Name": "h1", "KernelVersion": os.uname().release, "NCPU": os.cpu_count()}
        self.assertEqual({key: info[key] for key in wanted}, wanted)
        self.assertIn("\n Swarm: inactive\n", self.out("info"))
        _, _, version, _, commit = self.out("--version").replace(",", "").split()
        self.assertEqual(self.out("version -f {{.Client.GitCommit}}"), commit)
        self.assertEqual(self.out("version -f '{{.Client.Version}} {{.Server.Version}}'"),
                         f"{version} {version}")
        alone = self.enter(f"--socket {self.files}/absent.sock version", check=False)
        self.assertEqual(alone.returncode, UNAVAILABLE)
        self.assertIn(version, alone.stdout)
        self.assertNotIn("Server", alone.stdout)

    def test_info_answers_without_containerd(self):
        self.containerd.end()
        try:
            with IdleClock(daemons(self.lab, "h1")) as clock:
                self.assertIn("WARNING: cannot count the images", self.out("info"))
            self.assertLess(clock.seconds(), 20)
        finally:
            self.containerd.start()
        wait_until(lambda: self.out("images -q"), "the daemon reaches containerd again")

    def test_completion(self):
        script = self.out("completion bash") + """
            COMP_WORDS=(shoal container ls --a) COMP_CWORD=3; _shoal; echo "${COMPREPLY[@]}" """
        self.assertEqual(run("bash", "-c", script).stdout, "--all --all-nodes\n")

    def test_lists_are_sorted_and_tab_completes_their_names(self):
        names = ["tab1", "tab2", "tab10"]
        for name in reversed(names):
            self.enter(f"network create {name}")
            self.addCleanup(self.enter, f"network rm {name}")
        self.assertEqual(self.out("network ls -f name=tab --format {{.Name}}").split(), names)
        scripts = {
            "bash": "source <(shoal completion bash); COMP_WORDS=(LINE); "
                    "COMP_CWORD=$((${#COMP_WORDS[@]} - 1)); _shoal; echo ${COMPREPLY[@]}",
            "zsh": "compdef() { }; compadd() { print -- ${(M)@:#tab*} }; "
                   "source <(shoal completion zsh); words=(LINE); CURRENT=$#words; _shoal",
            "fish": "shoal completion fish | source; complete --do-complete 'LINE'"}
        for line, expected in (("network rm a", names), ("network connect --alias a", names),
                               ("run -d --network", names), ("network connect a", []),
                               ("-H ssh://h2 network rm", []), ("--socket /none network rm", [])):
            for shell in filter(shutil.which, scripts):
                script = scripts[shell].replace("LINE", f"shoal {line} tab")
                done = self.lab.on("h1", "env", "-C", self.files, f"HOME={self.files}", shell, "-c",
                                   script)
                self.assertCountEqual(done.stdout.split(), expected, script + done.stderr)


class Swarm(Tutorial):
    def setUp(self):
        manager, worker = (self.lab.env(host)["ADDRESS"] for host in self.hosts)
        for host in self.hosts:
            self.addCleanup(self.lab.shoal, host, "leave", "--force", check=False)
        self.enter(f"swarm init --advertise-addr={manager}")
        token = self.out("swarm join-token -q worker")
        self.enter(f"swarm join --token {token} --advertise-addr {worker} {manager}:2377", "h2")

    def running_on(self, service, flags=""):
        tasks = self.out(f"service ps {service} -f desired-state=Running {flags} "
                         "--format '{{.Node}} {{.CurrentState}}'")
        return sorted(line.split()[0] for line in tasks.splitlines() if " Running " in line)

    def test_info_shows_the_settings_of_the_cluster(self) -> None:
        self.out("update --eviction-hold 47m")
        self.addCleanup(self.out, "update --eviction-hold 5m")
        self.assertIn(" EvictionHold: 47m\n", self.out("info"))
        self.assertEqual(self.out("info -f '{{.Swarm.Cluster.Settings.CertGrace}}'"), "8760h")

    def test_getting_started_with_swarm_mode(self):
        self.assertIn(" Swarm: active\n", self.out("info"))
        swarm = "info -f '{{.Swarm.ControlAvailable}} {{.Swarm.Managers}} {{.Swarm.Nodes}}'"
        self.assertEqual(self.out(swarm), "true 1 2")
        self.assertEqual(self.out(swarm, "h2"), "false 0 0")
        self.assertEqual(self.out("info -f {{.Swarm.NodeAddr}}", "h2"),
                         self.lab.env("h2")["ADDRESS"])
        self.enter("network create -d overlay nginx-net")
        self.enter(f"service create --name my-nginx --publish target=80,published=80 {QUICK} "
                   "--replicas=1 --network nginx-net nginx")
        self.assertIn("my-nginx", self.out("service inspect --pretty my-nginx"))
        ports = self.out('service inspect --format="{{json .Endpoint.Spec.Ports}}" my-nginx')
        self.assertEqual(json.loads(ports)[0]["PublishedPort"], 80)
        self.enter("service scale my-nginx=2")
        self.assertEqual(self.running_on("my-nginx"), ["h1", "h2"])
        self.assertEqual(self.running_on("my-nginx", "-f node=self"), ["h1"])
        self.enter("node update --availability drain h2")
        self.assertRegex(self.out("node inspect --pretty h2"), r"Availability:\s+Drain")
        wait_until(lambda: self.running_on("my-nginx") == ["h1", "h1"], "the task has moved")
        self.assertEqual(self.out("service list --format {{.Name}}"), "my-nginx")
        self.enter("service remove my-nginx")
        self.enter("swarm leave --force", "h2")
        self.enter("node remove --force h2")
        self.assertEqual(self.out("node list --format {{.Hostname}}"), "h1")

    def test_managing_nodes(self):
        hostnames = "node ls --format {{.Hostname}} "
        self.assertEqual(self.out(hostnames + "--filter role=manager"), "h1")
        self.assertEqual(self.out(hostnames + "-f role=worker"), "h2")
        self.enter("node update --label-add foo --label-add bar=baz h2")
        self.assertEqual(self.out(hostnames + "-f node.label=foo -f node.label=bar=baz"), "h2")
        self.assertIn(" - bar=baz\n - foo\n", self.out("node inspect --pretty h2"))
        self.enter("swarm update --autolock=true")
        self.assertRegex(self.out("swarm unlock-key -q"), "^SWMKEY-1-")
        self.enter("swarm update --autolock=false")
        self.refused(INVALID_ARGUMENT, "only --advertise-addr",
                     "swarm init --force-new-cluster --autolock")
        self.enter("node update --role manager h2")
        self.assertEqual(self.words(hostnames + "-f role=manager"), ["h1", "h2"])

    def test_a_network_without_a_driver(self):
        shown = "network inspect -f '{{.Driver}} {{.Attachable}}' "
        created = self.lab.shoal("h1", "network", "create", "test-net")
        self.assertEqual(self.out(shown + "test-net"), "overlay true")
        self.assertIn("driver: overlay, an attachable network", created.stderr)
        self.assertEqual(len(created.stdout.split()), 1)
        self.enter("run -d --name web --network test-net nginx")
        self.addCleanup(self.enter, "rm -f web")
        wait_until(lambda: self.out("run --rm --network test-net alpine wget -qO- web", "h2"),
                   "a container on the worker reaches the one on the manager")
        self.assertEqual(self.enter("network create -d overlay explicit").stderr, "")
        self.enter("network create --attachable=false closed")
        for name in ("explicit", "closed"):
            self.assertEqual(self.out(shown + name), "overlay false")

        self.assertIn("driver: bridge", self.enter("network create own", "h2").stderr)
        self.assertEqual(self.out(shown + "own", "h2"), "bridge false")
        for host, name in (("h2", "own"), ("h1", "closed")):
            self.assertEqual(self.out(f"network rm -f absent {name}", host), name)
        self.refused(CONFLICT, "run this on a manager", "network rm -f explicit", "h2")
        self.refused(INVALID_ARGUMENT, "encrypted", "network create -o encrypted own", "h2")
        self.refused(CONFLICT, "run this on a manager", "network create --ingress own", "h2")


if __name__ == "__main__":
    main()
