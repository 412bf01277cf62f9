"""Asks an address over HTTP which endpoint answers. Prints a line whenever the answer changes.

    ask_holder.py ADDRESS SECONDS [NAME]

A line has the wall-clock time and the answer, or "-" for none. With NAME, the program ends when
that endpoint answers, and fails if it never does.
"""
import socket
import sys
import time


def ask(address, timeout):
    try:
        with socket.create_connection((address, 80), timeout) as connection:
            connection.settimeout(5)
            connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
            return connection.makefile().read().split()[-1]
    except (OSError, IndexError):
        return "-"


def main(address, seconds, name=None):
    end, last = time.monotonic() + float(seconds), None
    while time.monotonic() < end:
        # While it only watches, a slow answer must not count as a gap.
        answer = ask(address, 0.05 if name else 0.9)
        if answer != last:
            print(time.time(), answer, flush=True)
        if answer == name:
            return 0
        last = answer
        time.sleep(0.02)
    return 1 if name else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
