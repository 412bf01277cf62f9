#!/usr/bin/env python3
"""`shoal compose` for a deployed project, with the real Compose."""
import json
import unittest
from pathlib import Path

import search_path  # noqa: F401
from containers import ContainerdTest, main, root_file_system
from docker_api import NEW_CLIENTS
from lab import wait_until

SECONDS = 240
PROJECT = """\
x-box: &box {image: 'box:1', pull_policy: never, init: true, command: [sleep, '9999']}
services:
  db:
    <<: *box
    command: [sh, -c, 'echo row >>/data/rows; echo start $$(wc -l </data/rows); httpd -f -h /data']
    restart: 'no'
    volumes: ['data:/data']
    healthcheck: {test: [CMD, wget, -qO-, 'http://127.0.0.1/rows'], interval: 1s, retries: 30}
    deploy: {placement: {constraints: [node.hostname==h2]}}
  migrate:
    <<: *box
    command: [echo, migrated]
    depends_on: {db: {condition: service_healthy}}
  app:
    <<: *box
    environment: {PRICE: $$5, RELEASE: one}
    volumes: ['./files:/files']
    secrets: [token]
    tmpfs: [/scratch]
    restart: always
    depends_on:
      db: {condition: service_healthy, restart: true}
      migrate: {condition: service_completed_successfully}
  agent: {<<: *box, deploy: {mode: global}}
  nightly: {<<: *box, labels: {shoal.schedule: 0 0 29 2 *}}
  backup: {<<: *box, profiles: [tools], volumes: ['data:/data:ro']}
volumes: {data: }
secrets: {token: {environment: TOKEN}}
"""
RUNNING = ["agent", "agent", "app", "db"]


@unittest.skipUnless(NEW_CLIENTS, "needs with-new-clients")
class DeployedProject(ContainerdTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root_file_system(cls.files / "box.tar")
        for host in ("h1", "h2"):
            cls.lab.shoal(host, "import", cls.files / "box.tar", "box:1")
        (cls.files / "cli-plugins").mkdir()
        (cls.files / "cli-plugins/docker-compose").symlink_to(Path(NEW_CLIENTS, "docker-compose"))
        cls.lab.environment.update(PATH=f"{NEW_CLIENTS}:{cls.lab.environment['PATH']}",
                                   DOCKER_CONFIG=str(cls.files))
        cls.project = cls.files / "shop"
        cls.project.mkdir()
        (cls.project / "compose.yaml").write_text(PROJECT)
        (cls.project / ".env").write_text("TOKEN=t0k3n\n")

    def setUp(self):
        self.type("shoal deploy")

    def type(self, line, host="h1", code=0):
        """Returns the standard output, or the standard error if a failure is expected."""
        done = self.lab.on(host, "env", "-C", self.project, "bash", "-c", line, check=False,
                           timeout=SECONDS)
        self.assertEqual(done.returncode, code, f"{line}\n{done.stdout}{done.stderr}")
        return done.stderr if code else done.stdout

    def running(self):
        return self.type("shoal compose ps --format '{{.Service}}'").split()

    def rows(self):
        return len(self.type("shoal compose exec db cat /data/rows").split())

    def test_ps_exec_and_logs(self):
        self.assertEqual(self.running(), RUNNING)
        db = json.loads(self.type("cd /; shoal compose -p shop ps db --format json"))
        self.assertEqual((db["Node"], db["State"], db["Health"]), ("h2", "running", "healthy"))
        self.assertEqual(self.type("shoal compose ps --services --status exited"), "migrate\n")
        self.assertEqual(self.type("echo in | shoal compose exec -Te A=b -w /data db "
                                   "sh -c 'echo $(cat) $A $PWD >&2; exit 7'", code=7),
                         "in b /data\n")
        self.assertRegex(self.type("shoal compose logs"), r"(?s)db-1 +\| start.*migrate-1 +\| migr")
        self.assertIn("choose from agent, app", self.type("shoal compose logs bd", code=3))

    def test_restart_keeps_the_rollback_and_the_log(self):
        self.type("sed s/one/two/ compose.yaml | shoal deploy -f -")
        rows, agents = self.rows(), self.type("shoal compose ps -q agent")
        with self.lab.start("h1", "timeout", SECONDS, "shoal", "compose", "-p", "shop", "logs",
                            "-fn1", "db") as follower:
            try:
                self.assertEqual(follower.stdout.readline(), f"db-1  | start {rows}\n")
                self.assertRegex(self.type("shoal compose restart db 2>&1"),
                                 "(?s)db Started.*app Started")
                self.assertEqual(follower.stdout.readline(), f"db-1  | start {rows + 1}\n")
            finally:
                follower.terminate()
        self.assertEqual(self.type("shoal compose ps -q agent"), agents)
        self.type("shoal service rollback -q shop_app")
        self.assertEqual(self.type("shoal compose exec app sh -c 'echo $RELEASE'"), "one\n")

    def test_stop_keeps_the_data_for_start_and_for_deploy(self):
        for again in ("compose start", "deploy"):
            rows = self.rows()
            self.assertRegex(self.type("shoal compose stop 2>&1"), "(?s)app Stopped.*db Stopping")
            self.assertEqual(self.type("shoal ps -q") + self.type("shoal ps -q", "h2"), "")
            self.assertEqual(self.running(), [])
            self.assertEqual(self.type("shoal service ls").count("(stopped)"), 5)
            self.assertIn(f"start {rows}", self.type("shoal compose logs db"))
            self.assertNotIn("shop_", self.type("shoal doctor || true"))
            self.type("shoal system prune -f && shoal volume prune -af", "h2")
            self.type(f"shoal {again}")
            self.assertEqual((self.running(), self.rows()), (RUNNING, rows + 1))
            self.assertIn("next run", self.type("shoal service ls"))

    def test_a_task_keeps_its_files_until_it_is_replaced(self):
        def inside(script):
            return self.type(f"shoal compose exec -T app sh -c '{script}'")

        inside("echo text >/page; rm /bin/wget")
        for line in ("compose restart app", "compose stop app && shoal compose start app",
                     "kill $(shoal compose ps -q app)"):
            before = self.type("shoal compose ps -q app")
            self.type(f"shoal {line}")
            wait_until(lambda old=before: "app" in self.running() and
                       self.type("shoal compose ps -q app") != old, "a new task runs")
            self.assertEqual(inside("cat /page /run/secrets/token; ls /bin | grep -x wget; :"),
                             "text\nt0k3n", line)
        self.assertEqual(inside("stat -c %a /scratch"), "1777\n")
        self.type("shoal service update -q --force shop_app")
        self.assertEqual(inside("test -e /page || echo new"), "new\n")

    def test_an_update_leaves_a_stopped_service_stopped(self):
        self.type("shoal compose stop db")
        for change in ("update --label-add a=b", "rollback"):
            self.assertIn("stays stopped", self.type(f"shoal service {change} shop_db 2>&1"))
            self.assertIn("(stopped)", self.type("shoal service ls -f name=shop_db"))
        self.type("shoal service scale shop_db=1")
        self.assertEqual(self.running(), RUNNING)

    def test_run_uses_the_deployed_database_and_no_empty_volume(self):
        rows = self.rows() + 1
        self.type("shoal compose stop db")
        script = "echo $PRICE $(cat /run/secrets/token) $(wget -Y off -qO- db/rows | wc -l)"
        self.assertEqual(self.type(f"shoal compose run --rm --remove-orphans app sh -c '{script}'"),
                         f"$5 t0k3n {rows}\n")
        backup = "shoal compose run --rm backup cat /data/rows"
        self.assertIn("volume shop_data is on node h2", self.type(backup, code=5))
        self.assertEqual(self.type(backup, "h2"), "row\n" * rows)
        self.assertNotIn("shop_data", self.type("shoal volume ls"))

    def test_a_worker_runs_the_live_image(self):
        self.type("shoal import -c 'ENV OTHER=1' ../box.tar other:1", "h2")
        other = "sed s/box:1/other:1/ compose.yaml | shoal compose -f - run --rm -T"
        self.assertNotIn("OTHER", self.type(f"{other} backup env", "h2"))
        self.assertIn("OTHER=1", self.type(f"{other} --build backup env", "h2"))

    def test_dockers_own_compose_is_refused(self):
        before = self.type("shoal compose ps -q")
        for host in ("h1", "h2"):
            docker = f"docker -H unix://{self.lab.env(host)['DOCKER_SOCKET']}"
            for words in ("stop", "down -v", "start", "ps", "run --rm --no-deps db true"):
                self.assertIn("use `shoal compose`",
                              self.type(f"{docker} compose {words}", host, code=1), words)
            self.type(f"{docker} compose ls && {docker} compose pull && "
                      f"{docker} ps -f label=com.docker.compose.project=shop", host)
        self.assertEqual(self.type("shoal compose ps -q"), before)

    def test_other_verbs_and_other_projects_leave_the_stack_alone(self):
        rows, before = self.rows(), self.type("shoal compose ps -q")
        self.assertIn("`shoal deploy`", self.type("shoal compose up -d", code=5))
        self.assertIn("on a manager", self.type("shoal compose stop", "h2", code=5))
        self.assertIn("stop_grace_period", self.type("shoal compose stop -t 60", code=2))
        self.assertIn("pass -p shop", self.type("shoal compose -f missing.yaml stop", code=2))
        self.type("shoal compose --dry-run stop && shoal compose config")
        self.type("shoal compose -p preview -f - up -d agent < <(cat compose.yaml)")
        self.assertIn("preview-agent-1", self.type("shoal compose -p preview ps"))
        self.type("shoal compose -p preview down")
        remedy = self.type("shoal compose down -v", code=5).split("`")[-2]
        self.assertEqual(self.type("shoal compose ps -q"), before)
        self.type(remedy)
        wait_until(lambda: "shop_default" not in self.type("shoal network ls"), "the stack is gone")
        self.type("shoal deploy")
        self.assertEqual(self.rows(), rows + 1)

    def test_stop_with_a_node_down_does_not_pretend(self):
        self.lab("kill", "h2")
        try:
            self.assertIn("node h2 is down", self.type("shoal compose stop db", code=9))
            self.assertIn("Unknown", self.type("shoal compose ps db"))
        finally:
            self.lab("start", "h2")
        wait_until(lambda: "db" not in self.running(), "db stops", SECONDS, pause=1)


if __name__ == "__main__":
    main()
