"""The real apt with directories and a repository of its own. A script stands in for dpkg."""
import fcntl
import hashlib
import subprocess
from contextlib import contextmanager

LOCKS = ("lists/lock", "archives/lock", "lock-frontend", "lock")


def stanza(name, version, depends=""):
    return (f"Package: {name}\nVersion: {version}\nArchitecture: all\nMaintainer: nobody\n"
            "Description: test\n" + (f"Depends: {depends}\n" if depends else ""))


def write_script(path, text):
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


class PrivateApt:
    """The repository offers the package `library`. `unpack` runs in place of dpkg --unpack."""

    def __init__(self, root, unpack):
        self.root = root
        for name in ("repository", "none", "lists/partial", "archives/partial", "deb/DEBIAN"):
            (root / name).mkdir(parents=True)
        self.set_installed()
        data = self.build(root / "repository/library.deb", "library", 1).read_bytes()
        (root / "repository/Packages").write_text(
            f"{stanza('library', 1)}Filename: ./library.deb\nSize: {len(data)}\n"
            f"SHA256: {hashlib.sha256(data).hexdigest()}\n")
        (root / "sources.list").write_text(f"deb [trusted=yes] copy:{root}/repository ./\n")
        write_script(root / "dpkg", f"case $* in *--unpack*) {unpack} ;; esac")
        settings = {"Etc": root, "Etc::Parts": "none", "Etc::SourceParts": "none", "Log": root,
                    "Etc::PreferencesParts": "none", "State": root, "Cache": root,
                    "State::Status": root / "status", "Bin::dpkg": root / "dpkg",
                    "Cache::pkgcache": "", "Cache::srcpkgcache": ""}
        (root / "conf").write_text('APT::Sandbox::User "root";\n' + "".join(
            f'Dir::{key} "{value}";\n' for key, value in settings.items()))
        self.environment = {"APT_CONFIG": str(root / "conf"), "DPKG_ADMINDIR": str(root)}

    def build(self, file, *fields):
        (self.root / "deb/DEBIAN/control").write_text(stanza(*fields))
        subprocess.run(["dpkg-deb", "--build", self.root / "deb", file], check=True,
                       capture_output=True)
        return file

    def set_installed(self, *packages, selection="install"):
        (self.root / "status").write_text("".join(
            f"{stanza(*fields)}Status: {selection} ok installed\n\n" for fields in packages))

    @contextmanager
    def locked(self, name):
        with open(self.root / name, "w", encoding="ascii") as file:
            fcntl.lockf(file, fcntl.LOCK_EX)
            yield

    def run_while_locked(self, name, command, **options):
        """Holds a lock until the command says that it waits. Returns its exit code and output."""
        output = ""
        with self.locked(name):
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                       stderr=subprocess.STDOUT, text=True, **options)
            for line in process.stdout:
                output += line
                if "waiting up to" in line:
                    break
        with process:
            output += process.stdout.read()
        return process.returncode, output
