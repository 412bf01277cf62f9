"""The initramfs that every virtual machine boots from: busybox, a few kernel modules, and `init`.

It is made anew by each power-on, in a fraction of a second, and not compressed: an emulated
processor would take longer to unpack it than to read it.
"""
import lzma
from pathlib import Path

from kernels import Kernel

INIT = Path(__file__).with_name("init")
SYSTEMD_INIT = Path(__file__).with_name("systemd-init")
# To reach the disk, the network and what machines/share serves. Others are loaded from there.
MODULES = ("virtio_pci", "nfsv3", "overlay", "virtio_net", "virtio_blk", "virtio_console",
           "virtio_rng", "crc32c_generic", "ext4")
DIRECTORY, EXECUTABLE, FILE = 0o040755, 0o100755, 0o100644


def _entry(number, name, mode, data):
    """One file of a cpio archive in the "newc" format (the kernel's early-userspace pages)."""
    path = name.encode() + b"\0"
    fields = (number, mode, 0, 0, 1, 0, len(data), 0, 0, 0, 0, len(path), 0)
    header = b"070701" + b"".join(b"%08X" % field for field in fields) + path
    return header + bytes(-len(header) % 4) + data + bytes(-len(data) % 4)


def build(kernel: Kernel, init: Path = INIT) -> bytes:
    modules = {path.name.removesuffix(".xz"):
               lzma.decompress(path.read_bytes()) if path.suffix == ".xz" else path.read_bytes()
               for path in kernel.module_files(MODULES)}
    order = "".join(f"{name}\n" for name in modules).encode()
    entries = [("bin", DIRECTORY, b""), ("modules", DIRECTORY, b""),
               ("bin/busybox", EXECUTABLE, Path("/bin/busybox").read_bytes()),
               ("init", EXECUTABLE, init.read_bytes()),
               ("modules/order", FILE, order)]
    entries += [(f"modules/{name}", FILE, data) for name, data in modules.items()]
    entries.append(("TRAILER!!!", 0, b""))
    return b"".join(_entry(number, *entry) for number, entry in enumerate(entries, 1))
