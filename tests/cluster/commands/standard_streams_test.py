#!/usr/bin/env python3
"""The file name "-" means standard input or output."""
import shlex

import search_path  # noqa: F401
from containers import main
from docker_api import DockerTest


class StandardStreamsTest(DockerTest):
    def shell(self, script, code=0):
        done = self.lab.on("h1", "bash", "-eo", "pipefail", "-c", f"cd {self.files}; {script}",
                           check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        self.assertFalse((self.files / "-").exists())
        return done.stdout + done.stderr if code else done.stdout

    def tearDown(self):
        (self.files / "-").unlink(missing_ok=True)

    def test_a_backup_goes_through_pipes(self):
        restore = f"shoal restore --advertise-addr {self.lab.env('h1')['ADDRESS']}"
        self.shell("echo a | shoal config create marker -; shoal backup - | gzip >open.gz")
        self.assertIn("No space left", self.shell("shoal backup - >/dev/full", 8))
        self.shell(f"shoal leave --force; zcat open.gz | {restore} -; shoal config inspect marker")
        self.shell("shoal update --autolock=true; shoal unlock-key -q >key; shoal backup - >locked")
        self.assertEqual((self.files / "locked").stat().st_mode & 0o777, 0o600)
        self.shell(f"cp -a {self.lab.env('h1')['STATE_DIR']}/manager copy")
        self.shell("shoal leave --force")
        self.assertIn("--unlock-key-file", self.shell(f"{restore} - <locked", 6))
        self.assertIn("only once", self.shell(f"{restore} - --unlock-key-file - <locked", 2))
        self.shell(f"{restore} locked --unlock-key-file - <key; shoal leave --force")
        self.assert_spares_a_terminal("shoal-state backup copy -")
        self.shell(f"shoal-state backup copy - --unlock-key-file - <key | {restore} - "
                   "--unlock-key-file key; shoal config inspect marker")

    def test_a_full_output_gets_a_message(self):
        self.shell("shoal run -d --name full busybox sh -c 'seq 9999; exec sleep 900'")
        self.addCleanup(self.shell, "shoal rm -f full")
        for words in ("--help", "ps", "inspect full", "logs -f full", "exec full yes",
                      "run --rm busybox echo lost", "events --since 1h"):
            self.assertIn("standard output: No space left",
                          self.shell(f"shoal {words} >/dev/full", 8), words)

    def assert_spares_a_terminal(self, command):
        self.assertIn("redirect", self.shell(f"script -qec {shlex.quote(command)} /dev/null", 2))

    def test_a_terminal_gets_and_gives_no_archive(self):
        for words in ("backup -", "restore -", "save -o - busybox", "load -i -", "bugreport -o -"):
            self.assert_spares_a_terminal("shoal " + words)

    def test_images(self):
        self.assertIn("image: busybox", self.shell("shoal save -o - busybox | shoal load -i -"))

    def test_files_of_containers(self):
        lines = self.shell("echo A=1 | shoal run --cidfile - --env-file - busybox env").split()
        self.assertIn("A=1", lines)
        self.shell(f"shoal rm {lines[0]}")
        created = self.shell("echo mark=1 | shoal create --cidfile - --label-file - busybox")
        self.assertEqual(self.shell("shoal ps -aq --no-trunc --filter label=mark=1"), created)
        self.shell("""echo '{"defaultAction": "SCMP_ACT_ALLOW"}' |"""
                   "shoal create --security-opt seccomp=- busybox")
        self.shell("echo A=1 | shoal service create -d --name web --replicas 0 --env-file - "
                   "busybox")
        self.assertIn("A=1", self.shell("shoal service inspect web"))
        self.assertIn("only once",
                      self.shell("shoal create --env-file - --label-file - busybox", 2))
        self.assertIn("too large", self.shell("shoal create --env-file - busybox </dev/zero", 2))

    def test_a_step_of_a_migration(self):
        step = "shoal migrate step none /run/shoal/docker.sock records -"
        self.assertIn('"RootDir"', self.shell(
            f"""echo '{{"Step": "survey", "Partial": true}}' | {step}"""))
        self.assertIn("too large", self.shell(f"{step} </dev/zero", 2))

    def test_the_configuration_file(self):
        check = "shoald --check-config --config-file -"
        for text in ('log-level = "debug"', '{"log-level": "debug"}'):
            self.assertIn("OK", self.shell(f"echo '{text}' | {check}"))
        self.assertIn("too large", self.shell(f"{check} </dev/zero", 1))
        self.assertIn("name a file", self.shell(f"{check} --resolv-conf -", 2))


if __name__ == "__main__":
    main()
