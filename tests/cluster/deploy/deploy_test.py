#!/usr/bin/env python3
"""`shoal deploy` with a recorded model, which a mock of Compose prints."""
import json
from pathlib import Path

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from docker_api import Api
from lab import SOURCE, slow, wait_until
from registry import Registry, docker_archive

RECORDED = SOURCE / "cli/deploy/testdata/shop/compose2.json"
DEPLOY_SECONDS = 240
# The second project is the one with which the command reads the variables of secrets.
MOCK = """#!/bin/sh
here=$(dirname "$0")
case "$*" in
  "version --short") cat "$here/version" ;;
  *--project-name=probe*)
    echo '{"name": "probe", "services": {"probe": {"environment": {"TOKEN": "t0k3n"}}}}' ;;
  *"config --services") printf '%s\\n' db debug migrate web ;;
  *"config --format json") cat "$here/model.json" ;;
  build*) sleep 900 & echo $! >"$here/builder"; wait ;;
  *) exit 1 ;;
esac
"""
START = """#!/bin/sh
[ "$RELEASE" = broken ] && { echo "cannot start"; exit 3; }
echo "$RELEASE $GREETING $(cat /run/secrets/token) $(wget -qO- db)" >/tmp/index.html
exec httpd -f -h /tmp
"""


class DeployTest(ContainerdTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root_file_system(cls.files / "box.tar")
        cls.lab.shoal("h1", "import", cls.files / "box.tar", "box:1")
        programs = {"docker": "#!/bin/sh\nexit 1\n", "docker-compose": MOCK, "start.sh": START}
        for name, text in programs.items():
            (cls.files / name).write_text(text)
            (cls.files / name).chmod(0o755)

    def setUp(self):
        (self.files / "version").write_text("2.40.1\n")
        self.model = json.loads(RECORDED.read_text().replace("/project", str(self.files)))
        self.services = self.model["services"]

    def deploy(self, *flags, host="h1", code=0):
        """Returns all output."""
        (self.files / "model.json").write_text(json.dumps(self.model))
        script = 'PATH=$0:$PATH DOCKER_CONFIG=$0 exec shoal deploy "$@"'
        done = self.lab.on(host, "sh", "-c", script, self.files, *flags, check=False,
                           timeout=DEPLOY_SECONDS)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def shoal(self, *arguments):
        return self.lab.shoal("h1", *arguments).stdout.strip()

    def tasks(self, *services):
        return sorted(self.shoal("service", "ps", "-q", *services).split())

    def get(self, host, address):
        return self.lab.on(host, "curl", "-s", "-m", "2", address, check=False).stdout.strip()

    def wait_for_page(self, release):
        address = self.lab.env("h1")["ADDRESS"] + ":8080"
        page = release + " {{.Task.Slot}} costs $5 t0k3n hello"
        wait_until(lambda: self.get("h2", address) == page, f"{address} serves {page}")


class Deployment(DeployTest):
    def test_a_refusal_and_a_dry_run_change_nothing(self):
        renamed = json.dumps(self.model).replace("shop", "trial")
        self.model = json.loads(renamed.replace('"808', '"909'))
        self.assertIn("run `shoal deploy` there", self.deploy(host="h2", code=5))
        self.assertIn("create   service db", self.deploy("--dry-run"))
        self.model["services"]["db"]["cpu_shares"] = 2
        self.model["services"]["web"]["uts"] = "host"
        self.assertRegex(self.deploy(code=2), r"services.db.cpu_shares: .*\n *services.web.uts: ")
        (self.files / "version").write_text("1.29.2\n")
        self.assertIn("is 1.29.2: install", self.deploy(code=3))
        for kind in ("service", "network", "secret"):
            self.assertNotIn("trial", self.shoal(kind, "ls"))

    def test_a_deployment_does_not_run_a_scheduled_job(self):
        job = {"image": "box:1", "command": ["true"], "labels": {"shoal.schedule": "0 0 29 2 *"}}
        self.model = {"name": "nightly", "services": {"dump": job}}
        self.deploy()
        self.assertIn("keep     job dump", self.deploy())
        job["command"] = ["false"]
        self.assertIn("update   job dump", self.deploy())
        self.assertRegex(self.shoal("service", "ls"), "dump +replicated job +0/0 .next run")
        self.assertEqual(self.tasks("nightly_dump"), [])
        job["labels"]["shoal.schedule"] = "0 25 * * *"
        self.assertIn('the hour "25"', self.deploy(code=2))

    def test_dockers_compose_gets_an_error_on_every_node(self):
        db = {"image": "box:1", "command": ["sleep", "900"], "stop_grace_period": "0s", "deploy": {
            "placement": {"constraints": ["node.hostname==h1"]},
            "update_config": {"monitor": "1s"}}}
        self.model = {"name": "kept", "services": {"db": db}}
        self.deploy()
        self.addCleanup(self.shoal, "service", "rm", "-d", "kept_db")
        (self.files / "kept.yaml").write_text("services: {db: {image: 'box:1'}}")
        label = "com.docker.compose.project"
        for host in self.hosts:
            socket = self.lab.env(host)["DOCKER_SOCKET"]

            def status(headers, *labels, version="1.44"):
                return Api(socket, version).request("GET", "/containers/json", headers=headers,
                                                    filters={"label": labels}).status
            compose = {"User-Agent": "compose/2.26.1"}
            wait_until(lambda: status(compose, f"{label}=kept") == 409, f"{host} refuses")
            self.assertEqual(status({}, f"{label}=kept", "com.docker.compose.config-hash"), 409)
            self.assertEqual([status({}, f"{label}=kept"),
                              status(compose, f"{label}=other"), status(compose, label),
                              status({**compose, "X-Shoal-One-Off": "1"}, f"{label}=kept"),
                              status(compose, f"{label}=kept", version="1.044")], [200] * 5)
            stop = self.lab.on(host, "/usr/bin/docker-compose", "-H", f"unix://{socket}",
                               "-p", "kept", "-f", self.files / "kept.yaml", "stop", check=False)
            self.assertNotEqual(stop.returncode, 0)
            self.assertIn("use `shoal compose`", stop.stderr)

    def test_a_killed_deployment_leaves_no_child(self):
        model = {"name": "killed", "services": {"app": {"build": {"context": str(self.files)}}}}
        (self.files / "model.json").write_text(json.dumps(model))
        script = ("PATH=$0:$PATH DOCKER_CONFIG=$0 shoal deploy >/dev/null & "
                  "until [ -s $0/builder ]; do kill -0 $! || exit; sleep 0.1; done; kill -9 $!")
        self.lab.on("h1", "sh", "-c", script, self.files, timeout=DEPLOY_SECONDS)
        builder = Path("/proc", (self.files / "builder").read_text().strip())
        wait_until(lambda: not builder.exists(), "the build has ended")

    def test_a_project_runs_as_it_is_and_a_second_deployment_replaces_no_task(self):
        output = self.deploy()
        self.assertIn(f"http://{self.lab.env('h1')['ADDRESS']}:8080", output)
        self.assertNotIn("sesame", output)
        self.wait_for_page("one")
        self.assertIn("PASSWORD=sesame", self.shoal("service", "inspect", "shop_db"))
        limit = "{{.Spec.TaskTemplate.Resources.Limits.MemoryBytes}}"
        self.assertEqual(self.shoal("service", "inspect", "shop_web", "-f", limit), "67108864")
        wait_until(lambda: self.get("h1", "127.0.0.1:8081") == "hello", "the loopback port answers")
        for address in (self.lab.env("h1")["ADDRESS"], self.lab.env("h2")["ADDRESS"], "127.0.0.1"):
            self.assertEqual(self.get("h2", address + ":8081"), "")

        before = self.tasks("shop_db", "shop_web")
        self.assertEqual(self.deploy().count("keep     service"), 2)
        self.assertEqual(self.tasks("shop_db", "shop_web"), before)
        self.assertEqual(self.shoal("service", "logs", "--raw", "shop_once"), "ran\nran")
        self.assertEqual(self.shoal("service", "logs", "--raw", "shop_migrate"), "hello\nhello")

        del self.services["web"]["labels"]
        self.assertRegex(self.deploy(code=2), "web loses its network policy .* --yes")


@slow
class Releases(DeployTest):
    def test_failures_leave_the_old_release_and_a_prune_leaves_the_data(self):
        self.services["once"]["command"] = ["sleep", "900"]
        self.deploy()
        web = self.services["web"]
        web["environment"]["RELEASE"] = "broken"
        self.assertRegex(self.deploy(code=5),
                         r"web failed, and was rolled back.\n.*exit code 3.*\n *\| cannot start")
        self.wait_for_page("one")

        web["environment"]["RELEASE"] = "two"
        self.services["migrate"]["command"] = ["sh", "-c", "echo no such table; exit 1"]
        before = self.tasks("shop_web")
        self.assertRegex(self.deploy(code=5), r"(?s)\| no such table.*did not get to web")
        self.assertEqual(self.tasks("shop_web"), before)

        self.services["migrate"]["command"] = ["true"]
        self.services["once"]["command"] = ["echo", "an early exit is no failure"]
        del web["labels"]
        self.assertRegex(self.deploy("--yes"), "once +completed")
        self.wait_for_page("two")
        self.assertNotIn("shoal.allow", self.shoal("service", "inspect", "shop_web", "-f",
                                                   "{{json .Spec.Labels}}"))

        (self.files / "start.sh").write_text(START.replace('echo "$RELEASE', 'echo "edited'))
        self.assertIn("update   service web: secret shop_web_start.sh", self.deploy())
        self.wait_for_page("edited")

        del self.services["once"]
        self.assertIn("leave    service shop_once", self.deploy())
        self.deploy("--prune")
        self.assertEqual(self.shoal("service", "ls", "--format", "{{.Name}}").split(),
                         ["shop_db", "shop_migrate", "shop_web"])
        self.assertIn("shop_data", self.shoal("volume", "ls", "-q"))

    def test_a_private_image_is_pinned_and_its_node_gets_the_login(self):
        # Each host reaches its own registry, so the second one's log shows what h2 has pulled.
        archive = docker_archive(self.files / "private.tar", "private:1",
                                 [(self.files / "box.tar").read_bytes()], Env=["PRIVATE=1"])
        for host in self.hosts:
            registry = Registry(self.lab, host, self.addCleanup, password=True)
            image = registry.push(f"docker-archive:{archive}", "private:1")
        (self.files / "config.json").write_text(registry.docker_config())
        log = registry.directory / "log"
        before = len(log.read_text())
        self.model = {"name": "private", "services": {"app": {
            "image": image, "command": ["sleep", "900"], "stop_grace_period": "0s",
            "deploy": {"placement": {"constraints": ["node.hostname==h2"]}}}}}
        self.addCleanup(self.shoal, "service", "rm", "-d", "private_app")
        self.assertIn(f"Pulling {image}", self.deploy())
        self.assertRegex(log.read_text()[before:], r'/v2/private/manifests/\S+ HTTP/[\d.]+" 200')
        self.assertIn(f"{image}@{registry.digest('private:1')}",
                      self.shoal("service", "inspect", "private_app"))
        self.assertNotIn("Pulling", self.deploy())


if __name__ == "__main__":
    main()
