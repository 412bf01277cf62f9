"""Serves a directory to one light machine, read-only, by NFS version 3 (RFC 1813, RFC 5531).

usage: file_server.py DIR JOURNAL LISTENER READY     (the last two are descriptors)

QEMU cannot save a machine that uses virtiofs or 9p, because their servers have state that it
cannot see. An NFS client simply reconnects. Its file handles are indexes into one table here, and
the table is also written to JOURNAL, from which the server of a restored machine continues.

The machine caches everything, so a file must not change under it. Its attributes stay as they
were first seen, and it stays open once it has been read, even if a build replaces it.
"""
import contextlib
import errno
import json
import os
import resource
import socket
import stat
import struct
import sys
import threading
from collections.abc import Callable
from typing import NamedTuple, TextIO

NFS, MOUNT = 100003, 100005
PROGRAM_UNAVAILABLE, PROCEDURE_UNAVAILABLE = 1, 3
AUTH_UNIX = 1
STATUS = {errno.ENOENT: 2, errno.EACCES: 13, errno.ENOTDIR: 20, errno.EISDIR: 21, errno.EINVAL: 22,
          errno.ENAMETOOLONG: 63, errno.ESTALE: 70}
IO_ERROR = 5
TYPES = {stat.S_IFREG: 1, stat.S_IFDIR: 2, stat.S_IFBLK: 3, stat.S_IFCHR: 4, stat.S_IFLNK: 5,
         stat.S_IFSOCK: 6, stat.S_IFIFO: 7}
ACCESS_READ, ACCESS_LOOKUP, ACCESS_EXECUTE = 0x1, 0x2, 0x20
LAST_FRAGMENT = 1 << 31
MAX_REQUEST, MAX_READ = 1 << 16, 1 << 20  # bytes
MAX_OPEN = 1 << 15  # files that stay open; a machine reads a few hundred


def words(*numbers: int) -> bytes:
    return struct.pack(f"!{len(numbers)}I", *numbers)


def opaque(data: bytes) -> bytes:
    return words(len(data)) + data + bytes(-len(data) % 4)


class Request:
    """Decodes XDR (RFC 4506)."""

    def __init__(self, data: bytes) -> None:
        self.data, self.offset = data, 0
        self.user, self.groups = -1, list[int]()

    def number(self, size: int = 4) -> int:
        self.offset += size
        return int.from_bytes(self.data[self.offset - size:self.offset])

    def opaque(self) -> bytes:
        size = self.number()
        start, self.offset = self.offset, self.offset + size + -size % 4
        return self.data[start:start + size]

    def read_credentials(self) -> None:
        flavor, body = self.number(), Request(self.opaque())
        if flavor == AUTH_UNIX:
            body.number(), body.opaque()  # a stamp and the machine's name
            self.user, self.groups = body.number(), [body.number()]
            self.groups += [body.number() for _ in range(min(body.number(), 16))]
        self.number(), self.opaque()  # the verifier


class File(NamedTuple):
    handle: int
    path: str
    mode: int
    user: int
    group: int
    size: int
    modified_ns: int

    def is_like(self, now: os.stat_result) -> bool:
        return (now.st_size, now.st_mtime_ns) == (self.size, self.modified_ns)

    def attributes(self) -> bytes:
        seconds, nanoseconds = divmod(max(self.modified_ns, 0), 10**9)
        return struct.pack("!5I5Q", TYPES[stat.S_IFMT(self.mode)], stat.S_IMODE(self.mode), 1,
                           self.user, self.group, self.size, self.size, 0, 1,
                           self.handle + 1) + words(seconds % 2**32, nanoseconds) * 3


class Files:
    """The table of handles. Paths start at the root directory of this process."""

    def __init__(self, journal: TextIO) -> None:
        self.journal = journal
        journal.seek(0)
        self.table = [File(*json.loads(line)) for line in journal if line.endswith("\n")]
        self.by_path = {file.path: file for file in self.table}
        self.descriptors: dict[int, int] = {}
        self.max_open = min(MAX_OPEN, resource.getrlimit(resource.RLIMIT_NOFILE)[0] // 2)
        self.find("/")

    def find(self, path: str) -> File:
        if path not in self.by_path:
            now = os.lstat(path)
            file = File(len(self.table), path, now.st_mode, now.st_uid, now.st_gid, now.st_size,
                        now.st_mtime_ns)
            print(json.dumps(file), file=self.journal, flush=True)
            self.table.append(file)
            self.by_path[path] = file
        return self.by_path[path]

    def named(self, request: Request) -> File:
        handle = int.from_bytes(request.opaque())
        if handle >= len(self.table):
            raise OSError(errno.ESTALE, "unknown handle")
        return self.table[handle]

    def read(self, file: File, offset: int, size: int) -> bytes:
        if file.handle in self.descriptors:
            return os.pread(self.descriptors[file.handle], size, offset)
        if not stat.S_ISREG(file.mode):
            raise OSError(errno.EINVAL, "not a file")
        descriptor = os.open(file.path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
        try:
            if not file.is_like(os.fstat(descriptor)):
                if self.by_path.get(file.path) == file:  # The client looks the name up again.
                    del self.by_path[file.path]
                raise OSError(errno.ESTALE, "the file has changed")
            if len(self.descriptors) < self.max_open:
                self.descriptors[file.handle] = os.dup(descriptor)
            return os.pread(descriptor, size, offset)
        finally:
            os.close(descriptor)

    def reopen(self) -> list[str]:
        """Opens the files of an earlier server. Returns the paths of those that have changed."""
        changed = []
        for file in [file for file in self.by_path.values() if stat.S_ISREG(file.mode)]:
            try:
                self.read(file, 0, 0)
            except OSError:
                changed.append(file.path)
        return changed


# Each procedure returns its results, which follow the status. A 0 omits optional attributes.

def look_up(files: Files, request: Request) -> bytes:
    directory, name = files.named(request), os.fsdecode(request.opaque())
    file = files.find(os.path.normpath(os.path.join(directory.path, name)))
    return opaque(words(file.handle)) + words(1) + file.attributes() + words(0)


def access(files: Files, request: Request) -> bytes:
    file = files.named(request)
    if request.user == 0:
        bits = 0o4 | bool(file.mode & 0o111 or stat.S_ISDIR(file.mode))
    else:
        bits = file.mode >> (6 if request.user == file.user else
                             3 if file.group in request.groups else 0)
    granted = (ACCESS_READ if bits & 0o4 else 0) | (ACCESS_LOOKUP | ACCESS_EXECUTE) * (bits & 0o1)
    return words(1) + file.attributes() + words(granted & request.number())


def read_link(files: Files, request: Request) -> bytes:
    return words(0) + opaque(os.fsencode(os.readlink(files.named(request).path)))


def read(files: Files, request: Request) -> bytes:
    file, offset = files.named(request), request.number(8)
    data = files.read(file, offset, min(request.number(), MAX_READ))
    at_end = not data or offset + len(data) >= file.size
    return words(1) + file.attributes() + words(len(data), at_end) + opaque(data)


def read_directory(files: Files, request: Request) -> bytes:
    directory, start = files.named(request), request.number(8)
    request.number(8)  # the cookie's verifier
    room = request.number() - 128  # for the fixed fields
    names = [".", "..", *sorted(os.listdir(directory.path))]
    entries, at_end = bytearray(), True
    for cookie, name in enumerate(names[start:], start + 1):
        # A file gets its number only when it is looked up. Until then, any but 0 will do.
        known = files.by_path.get(os.path.normpath(os.path.join(directory.path, name)))
        entry = (struct.pack("!IQ", 1, known.handle + 1 if known else 2**31 + cookie) +
                 opaque(os.fsencode(name)) + struct.pack("!Q", cookie))
        if len(entries) + len(entry) > room:
            at_end = False
            break
        entries += entry
    return words(0) + bytes(8) + bytes(entries) + words(0, at_end)


PROCEDURES: dict[tuple[int, int], Callable[[Files, Request], bytes]] = {
    (MOUNT, 1): lambda *_: opaque(words(0)) + words(1, AUTH_UNIX),  # MNT: the root's handle
    (NFS, 1): lambda files, request: files.named(request).attributes(),
    (NFS, 3): look_up, (NFS, 4): access, (NFS, 5): read_link, (NFS, 6): read,
    (NFS, 16): read_directory,
    (NFS, 18): lambda *_: words(0) + bytes(6 * 8) + words(0),  # FSSTAT: no space and no files
    # FSINFO: the sizes of reads, writes, directory reads and files, and symbolic links work.
    (NFS, 19): lambda *_: (words(0, *(MAX_READ, MAX_READ, 4096) * 2, 1 << 15) +
                           struct.pack("!Q", 2**63 - 1) + words(0, 1, 0xb)),
    (NFS, 20): lambda *_: words(0, 1, 255, 1, 1, 0, 1)}  # PATHCONF: names of 255 bytes, with case


def answer(files: Files, request: Request) -> bytes:
    call, _, _, program, _, procedure = (request.number() for _ in range(6))
    request.read_credentials()
    accepted = words(call, 1, 0, 0, 0)  # a reply, with an empty verifier
    if program not in (NFS, MOUNT):
        return accepted + words(PROGRAM_UNAVAILABLE)
    if procedure == 0:
        return accepted + words(0)
    if (program, procedure) not in PROCEDURES:
        return accepted + words(PROCEDURE_UNAVAILABLE)
    try:
        return accepted + words(0, 0) + PROCEDURES[program, procedure](files, request)
    except OSError as error:
        without_attributes = b"" if procedure == 1 else words(0)
        return accepted + words(0, STATUS.get(error.errno or 0, IO_ERROR)) + without_attributes


def serve(connection: socket.socket, files: Files, lock: threading.Lock) -> None:
    with contextlib.suppress(ConnectionError), connection, connection.makefile("rb") as stream:
        # Linux sends each request as one fragment.
        while 0 < (size := int.from_bytes(stream.read(4)) - LAST_FRAGMENT) <= MAX_REQUEST:
            request = Request(stream.read(size))
            with lock:
                reply = answer(files, request)
            connection.sendall(words(LAST_FRAGMENT | len(reply)) + reply)


def main(directory: str, journal_path: str, listening: str, ready: str) -> None:
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    listener, lock = socket.socket(fileno=int(listening)), threading.Lock()
    with open(journal_path, "a+", encoding="ascii") as journal:
        os.chroot(directory)  # No name or link leads out of it.
        os.chdir("/")
        files = Files(journal)
        if changed := files.reopen():
            sys.exit(f"files of the outer machine have changed since the snapshot, such as "
                     f"{', '.join(changed[:3])}")
        os.write(int(ready), b"1")
        while True:
            connection, _ = listener.accept()
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            # No remnant of this connection may confuse a machine that returns to its past.
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            threading.Thread(target=serve, args=(connection, files, lock), daemon=True).start()


if __name__ == "__main__":
    main(*sys.argv[1:])
