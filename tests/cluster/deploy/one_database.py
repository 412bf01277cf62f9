"""Deploys projects with the single service db, whose model a mock of Compose prints."""
import json
import re

from containers import ContainerdTest, root_file_system
from lab import run

DEPLOY_SECONDS = 240
IDLE = ["sh", "-c", "trap exit TERM; sleep 9999 & wait"]
MOCK = '#!/bin/sh\n[ "$1" = version ] && echo 2.40.1 || cat model.json\n'


def compose_labels(project):
    """Returns the flags of `run` for the labels that `compose up` gives to db."""
    labels = {"project": project, "service": "db", "oneoff": "False", "container-number": 1}
    return [f"--label=com.docker.compose.{key}={value}" for key, value in labels.items()]


def first_remedy(output):
    return re.search(r"`(.*?)`", output)[1].split()


class OneDatabaseTest(ContainerdTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        root_file_system(cls.files / "box.tar")
        cls.lab.shoal("h1", "import", cls.files / "box.tar", "box:1")
        for name, text in {"docker": "#!/bin/sh\nexit 1\n", "docker-compose": MOCK}.items():
            (cls.files / name).write_text(text)
            (cls.files / name).chmod(0o755)

    def deploy_command(self, project, mounts, *flags, directory=None):
        """`mounts` has the sources by target: a path, the volume "data", or "" (anonymous)."""
        directory = directory or self.files
        volumes = [{"type": "bind" if "/" in str(source) else "volume", "source": str(source),
                    "target": target} for target, source in mounts.items()]
        (directory / "model.json").write_text(json.dumps({
            "name": project, "volumes": {"data": {"name": f"{project}_data"}},
            "services": {"db": {"image": "box:1", "command": IDLE, "volumes": volumes}}}))
        script = 'cd "$1"; shift; PATH=$0:$PATH DOCKER_CONFIG=$0 exec shoal deploy "$@"'
        return self.lab.command("h1", "sh", "-c", script, self.files, directory, *flags)

    def deploy(self, *arguments, code=0, **more):
        done = run(*self.deploy_command(*arguments, **more), check=False, timeout=DEPLOY_SECONDS,
                   env=self.lab.environment)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def servers(self, project, host="h1"):
        label = f"label=com.docker.swarm.service.name={project}_db"
        return self.lab.shoal(host, "ps", "-q", "--filter", label).stdout.split()

    def in_server(self, project, script, host="h1"):
        server, = self.servers(project, host)
        return self.lab.shoal(host, "exec", server, "sh", "-c", script).stdout.split()
