"""Edits the Protobuf messages in a release's backup and in its container records.

A release's programs are not built again, so a setting that its recording lacks is added to its
bytes. A path is a list of field numbers, from the outer message to the inner one.
"""
import hashlib
import struct
import subprocess

import releases  # noqa: F401 (puts tests/cluster on the module path)
from lab import COMMAND_SECONDS, run

PYTHON = "/usr/bin/python3"  # the interpreter that python3-grpcio is installed for
CALL = """import grpc, sys
socket, namespace, method = sys.argv[1:]
call = grpc.insecure_channel(f"unix://{socket}").unary_unary(
    f"/containerd.services.containers.v1.Containers/{method}")
sys.stdout.buffer.write(call(sys.stdin.buffer.read(), 30, [("containerd-namespace", namespace)]))
"""
BACKUP_START = struct.Struct(">8sIIQ")  # magic, version, header size, state size
VARINT, LENGTH_DELIMITED = 0, 2
FIXED_SIZES = {1: 8, 5: 4}  # by wire type


def _varint(value):
    return bytes([value]) if value < 0x80 else bytes([value & 0x7F | 0x80]) + _varint(value >> 7)


def _read_varint(data, at):
    if data[at] < 0x80:
        return data[at], at + 1
    rest, end = _read_varint(data, at + 1)
    return data[at] & 0x7F | rest << 7, end


def _fields(message):
    """Yields each field's number, its content and its whole encoding."""
    at = 0
    while at < len(message):
        tag, start = _read_varint(message, at)
        if tag & 7 == VARINT:
            _, end = _read_varint(message, start)
        elif tag & 7 == LENGTH_DELIMITED:
            size, start = _read_varint(message, start)
            end = start + size
        else:
            end = start + FIXED_SIZES[tag & 7]
        yield tag >> 3, message[start:end], message[at:end]
        at = end


def field(number, content):
    """Encodes a string or a message. Appended to a message, it replaces or extends that field."""
    data = content.encode() if isinstance(content, str) else content
    return _varint(number << 3 | LENGTH_DELIMITED) + _varint(len(data)) + data


def entries(number, values):
    """Encodes the entries of a map of strings."""
    return b"".join(field(number, field(1, key) + field(2, value)) for key, value in values.items())


def content_at(message, path):
    for wanted in path:
        message = next(content for number, content, _ in _fields(message) if number == wanted)
    return message


def without(message, unwanted):
    return b"".join(whole for number, _, whole in _fields(message) if number != unwanted)


def edited(message, path, edit):
    """Returns the message with edit(content) in the place of each content at the path."""
    if not path:
        return edit(message)
    return b"".join(field(number, edited(content, path[1:], edit)) if number == path[0] else whole
                    for number, content, whole in _fields(message))


def backup_with(backup, service, edit):
    """Returns a backup (manager/backup/backup.h) in which that service's ServiceSpec is edited."""
    magic, version, header_size, state_size = BACKUP_START.unpack_from(backup)
    header = backup[BACKUP_START.size:][:header_size]
    state = backup[BACKUP_START.size + header_size:][:state_size]
    # The path is Snapshot.objects, Object.service and Service.spec.
    state = edited(state, [2, 8, 2],
                   lambda spec: edit(spec) if content_at(spec, [1]) == service.encode() else spec)
    body = BACKUP_START.pack(magic, version, header_size, len(state)) + header + state
    return body + hashlib.sha256(body).digest()


def edit_container(containerd, container_id, edit):
    """Edits the ContainerSpec in the record that containerd holds for a stopped daemon."""
    def listed(*words):
        return run("ctr", "--address", containerd.socket, *words, "ls", "-q").stdout.split()

    def call(method, request):
        return subprocess.check_output([PYTHON, "-c", CALL, containerd.socket, namespace, method],
                                       input=request, timeout=COMMAND_SECONDS)
    (namespace,) = (each for each in listed("namespaces")
                    if container_id in listed("--namespace", each, "containers"))
    # The path is the container, its extension, the entry's Any, its value and Container.spec.
    container = edited(call("Get", field(1, container_id)), [1, 10, 2, 2, 2], edit)
    call("Update", container + field(2, field(1, "extensions.shoal")))
