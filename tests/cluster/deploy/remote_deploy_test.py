#!/usr/bin/env python3
"""`shoal -H ssh://` from h2, which runs no daemon, to the manager h1. Each has its own /srv."""
import contextlib
import json
import shutil
from pathlib import Path

import search_path  # noqa: F401
import ssh_server
from docker_api import DOCKER
from lab import wait_until

SHOAL = "shoal -H ssh://USER@HOST"
DEPLOY_SECONDS = 300
QUICK = {"stop_grace_period": "0s", "deploy": {"update_config": {"monitor": "1s"}}}
IDLE = {**QUICK, "image": "busybox", "pull_policy": "never", "command": "sleep 900"}


class RemoteDeploy(ssh_server.SshTest):
    OWN_SRV = True

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        (cls.files / "bin/docker-compose").symlink_to(DOCKER.with_name("docker-compose"))
        cls.lab.shoal("h2", "leave")
        cls.lab.shoal("h1", "node", "rm", "--force", "h2")
        cls.lab("kill", "h2")

    def project(self, name, services, files=(), **more):
        self.name = name
        self.folder = Path(self.lab.env("h2")["SRV"]) / name
        model = json.dumps({"services": services, **more})
        for path, text in {"compose.yaml": model, **dict(files)}.items():
            (self.folder / path).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / path).write_text(text)

    def start(self, line, user="member"):
        process = self.enterContext(self.lab.start("h2", *self.command([line], user)))
        self.addCleanup(process.kill)
        return process

    def finish(self, process, code=0):
        output = "".join(process.communicate(timeout=DEPLOY_SECONDS))
        self.assertEqual(process.returncode, code, output)
        self.assertEqual(list(self.files.glob("shoal-ssh-*")), [])
        return output

    def remote(self, words, code=0, user="member"):
        return self.finish(self.start(f"{SHOAL} {words}", user), code)

    def start_deploy(self, flags="", variables=""):
        return self.start(f"cd /srv/{self.name}; exec env {variables} {SHOAL} {flags} deploy")

    def deploy(self, code=0, variables=""):
        return self.finish(self.start_deploy(variables=variables), code)

    def manager(self, *words):
        return self.lab.shoal("h1", *words).stdout.strip()

    @contextlib.contextmanager
    def cut(self, verdict):
        self.lab.on("h1", "nft", "table inet cut { chain c { type filter hook input priority 0; "
                    f"tcp dport 22 {verdict}; }}; }}")
        try:
            yield
        finally:
            self.lab.on("h1", "nft", "delete table inet cut")

    def test_local_files_builds_and_port_forward(self):
        web = {**QUICK, "build": ".", "command": "httpd -f -h /", "secrets": ["key"],
               "env_file": "env", "volumes": ["./conf:/conf:ro", "/etc/passwd:/users:ro"]}
        self.project("site", {"web": web}, secrets={"key": {"file": "key"}}, files={
            "Dockerfile": "FROM busybox\nCOPY page /\n", "page": "built\n", "conf": "bound\n",
            "key": "secret\n", "env": "WORD=variable\n"})
        self.assertIn("Deployed site", self.deploy())
        seen = self.remote("service exec site_web sh -c 'cat /conf /run/secrets/key; echo $WORD'")
        self.assertEqual(seen.split(), ["bound", "secret", "variable"])
        self.assertIn('"Source": "/etc/passwd"', self.remote("service inspect site_web"))
        self.assertIn("web", self.remote("compose --project-directory /srv/site ps"))
        self.assertIn("site", self.remote("stack ls"))

        def forward():
            process = self.start(f"exec {SHOAL} port-forward site_web 9000:80")
            self.assertIn("Forwarding", process.stdout.readline())
            self.assertEqual(self.client(["curl -sS 127.0.0.1:9000/page"]).stdout, "built\n")
            return process
        stopped = forward()
        stopped.terminate()
        self.finish(stopped)
        lost = forward()
        with self.cut("reject with tcp reset"):
            self.assertIn("was lost", self.finish(lost, 9))

    def test_a_directory_that_is_missing_or_differs_on_the_manager_is_refused(self):
        self.project("bind", {"web": {**IDLE, "volumes": ["./html:/html"]}}, {"html/page": "here"})
        self.assertIn("/srv/bind/html is missing on h1", self.deploy(2))
        self.assertNotIn("bind_web", self.manager("service", "ls"))
        copy = Path(self.lab.env("h1")["SRV"]) / "bind/html"
        shutil.copytree(self.folder / "html", copy)
        self.deploy()
        self.assertEqual(self.remote("service exec bind_web cat /html/page"), "here")
        (copy / "upload").write_text("data")
        (self.folder / "html/page").write_text("edit")
        self.assertIn("/srv/bind/html/page differs on h1", self.deploy(2))
        shutil.copy(self.folder / "html/page", copy)
        self.deploy()
        run = "compose --project-directory /srv/bind run --rm -T web cat /html/page"
        self.assertIn("edit", self.remote(run))

    def test_a_second_run_finishes_after_a_cut_connection(self):
        check = {"test": "test -e /ready", "interval": "1s", "retries": 300}
        for name, verdict in {"reset": "reject with tcp reset", "silent": "drop"}.items():
            self.project(name, {
                "db": {**IDLE, "healthcheck": check},
                "app": {**IDLE, "depends_on": {"db": {"condition": "service_healthy"}}}})
            first = self.start_deploy("--timeout 15")
            listing = ("ps", "-q", "--filter", f"name={name}_db")
            database = wait_until(lambda: self.manager(*listing), "db starts", DEPLOY_SECONDS)
            with self.cut(verdict):
                said = self.finish(first, 9)
            self.assertRegex(said, r"connection to ssh://member@\S+ was lost: .* again")
            self.assertNotIn("systemctl", said)
            self.assertNotIn(f"{name}_app", self.manager("service", "ls"))
            self.manager("exec", database, "touch", "/ready")
            self.deploy()
            self.remote(f"service exec {name}_app true")
            self.assertEqual(self.manager(*listing), database)

    def test_errors_name_the_next_step(self):
        alone = self.start("DOCKER_HOST=ssh://USER@HOST shoal deploy")
        self.assertIn("shoal -H ssh://", self.finish(alone, 9))
        self.assertIn('group "shoal"', self.remote("ps", 9, "guest"))
        self.assertIn("Permission denied", self.remote("ps", 9, "unknown"))
        self.assertIn("at /run/other.sock on", self.remote("--socket /run/other.sock ps", 9))
        self.assertIn("does not work with -H", self.remote("bugreport", 2))
        self.remote("service inspect absent", 3)

    def test_streams_and_archives(self):
        self.assertIn("Server", self.remote("version"))
        self.remote("import ~/busybox.tar sent")
        self.assertIn("Loaded image", self.remote(f"save sent | {SHOAL} load"))
        self.remote("run -d --name idle -v full:/full:ro sent sleep 900")
        self.remote("cp ~/busybox.tar idle:/copy")
        self.assertIn("read-only", self.remote("cp /usr/bin idle:/full 2>&1 | cat"))
        self.remote("exec -i idle cmp - /copy <~/busybox.tar")
        self.remote("exec idle cat /copy | cmp - ~/busybox.tar")
        piped = self.start(f"echo in | {SHOAL} run -i --rm sent sh -c 'cat; echo err >&2; exit 3'")
        self.assertEqual(self.finish(piped, 3), "in\nerr\n")
        typed = self.start(f"script -qec '{SHOAL} exec -it idle tty' /dev/null")
        self.assertIn("/dev/pts/", self.finish(typed))

    def release(self, name, text, code=0, variables=""):
        """Returns the image's ID."""
        self.project(name, {"app": {**QUICK, "build": ".", "command": "sh /run.sh"}}, {
            "Dockerfile": "FROM busybox AS a\nCOPY run.sh /made\n"
                          "FROM busybox\nCOPY --from=a /made /run.sh\nENV LAST=step\n",
            "run.sh": f"{'exit 1' if code else 'exec sleep 900'} # {name} {text}"})
        self.manager("container", "prune", "-f")
        self.deploy(code, variables)
        return self.manager("image", "inspect", "-f", "{{.Id}}", f"{name}-app")

    def images(self):
        return set(self.manager("images", "-q", "--no-trunc").split())

    def cache_entries(self):
        store = Path(self.api("GET", "/info")["DockerRootDir"]) / "buildah/store"
        return {each["id"] for path in store.glob("*-images/images.json")
                for each in json.loads(path.read_text())}

    def test_old_releases_go_and_the_way_back_stays(self):
        self.project("own", {}, {"Dockerfile": "FROM busybox\nENV BY=user\n"})
        own = self.remote("build -q /srv/own 2>/dev/null").strip()
        others = self.cache_entries()
        tagged = self.release("shop", "tagged")
        self.manager("tag", tagged, "keep")
        old, good = (self.release("shop", text) for text in ("old", "good"))
        of_three = len(self.cache_entries() - others)
        self.assertGreaterEqual(of_three, 9)
        buggy = self.release("shop", "buggy")
        for hotfix in range(4):  # `good` is then no longer among the last five releases.
            self.release("shop", hotfix, code=5)
        wait_until(lambda: len(self.cache_entries() - others) == of_three, "a bounded cache")
        self.assertLessEqual(others, self.cache_entries())
        self.assertEqual({own, tagged, old, good, buggy} - self.images(), {old})
        remedy = self.remote("service rollback -q shop_app", 5).split("`")[1]
        self.remote(remedy.removeprefix("shoal "))
        self.assertIn("good", self.remote("service exec shop_app cat /run.sh"))
        self.remote("project rollback -p shop 4")
        self.assertIn("buggy", self.remote("service exec shop_app cat /run.sh"))

    def test_old_images_of_another_builder_go(self):
        variables = "BUILDX_BUILDER= DOCKER_BUILDKIT=0"
        built = [self.release("other", number, variables=variables) for number in range(7)]
        self.assertEqual(self.images() & set(built), set(built[1:]))


if __name__ == "__main__":
    ssh_server.main()
