"""Sets up or upgrades a Shoal cluster over SSH. Both commands can be run again at any time.

The first host is, or becomes, a manager. Each user must be root, or have sudo without a password.
Ports, keys and jump hosts come from your SSH configuration.
"""
import argparse
import subprocess
import sys
import tempfile
from pathlib import Path

from .actions import up, upgrade
from .builders import LocalBuilder, RemoteBuilder
from .host import Host, check_hosts
from .messages import Failure, Transient, printable, say
from .packages import Supply


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="deploy/cluster", description=__doc__)
    commands = parser.add_subparsers(required=True, metavar="COMMAND")
    for action, summary in ((up, "install Shoal on the new hosts, and join them"),
                            (upgrade, "install a newer package, node by node")):
        command = commands.add_parser(action.__name__, help=summary, description=summary)
        command.set_defaults(action=action, managers=1)
        command.add_argument("hosts", nargs="+", metavar="USER@HOST")
        origin = command.add_mutually_exclusive_group()
        origin.add_argument("--package", type=Path, action="append", default=[], metavar="FILE",
                            help="a .deb, once for each architecture (default: build it)")
        origin.add_argument("--build-on", metavar="USER@HOST", help="build the package on this "
                            "Debian or Ubuntu server (default: on this machine)")
        command.add_argument("--timeout", type=int, default=120, metavar="SECONDS",
                             help="how long a node may take to become healthy (default: 120)")
        if action is up:
            command.add_argument("--managers", type=int, choices=range(1, 8), metavar="N",
                                 help="new hosts become managers until there are N (default: 1)")
            command.add_argument("--interface", default="", metavar="NAME", help="the interface "
                                 "for the cluster's traffic (default: the one that SSH reaches)")
    return parser.parse_args()


def main() -> int:
    options = parse_arguments()
    with tempfile.TemporaryDirectory(dir="/tmp") as sockets:  # A socket's path must be short.
        hosts = [Host(name, sockets) for name in options.hosts]
        try:
            supply = Supply(options.package, LocalBuilder() if options.build_on is None
                            else RemoteBuilder(options.build_on, sockets))
            check_hosts(hosts)
            options.action(hosts, supply, options)
            code, output, errors = hosts[0].attempt("shoal doctor")
            say(f"\n{output.decode(errors='replace').strip()}\n{errors}".rstrip())
            return min(code, 1)
        except (Failure, OSError) as failure:
            advice = "Run" if isinstance(failure, Transient) else "Correct that, and run"
            print(printable(f"deploy/cluster: {failure}\n{advice} the command again to continue."),
                  file=sys.stderr)
            return 1
        except KeyboardInterrupt:
            print("deploy/cluster: interrupted. Run the command again to continue.",
                  file=sys.stderr)
            return 130
        finally:
            for socket in Path(sockets).iterdir():
                subprocess.run(["ssh", "-S", str(socket), "-O", "exit", "any"],
                               capture_output=True, check=False)


if __name__ == "__main__":
    sys.exit(main())
