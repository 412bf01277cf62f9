"""The identity and the fingerprint of a directory, as a migration has stored them since 0.4.0."""
import stat
import subprocess

MASK = 2 ** 64 - 1


def identity(directory):
    inode, born = subprocess.check_output(["stat", "-c", "%i %.9W", directory], text=True,
                                          env={"LC_ALL": "C"}, timeout=60).split()
    return f"{inode}-{int(born.replace('.', ''))}"


def fingerprint(directory):
    total = 0
    for path in directory.rglob("*"):
        file = path.lstat()
        size, changed = (0, 0) if stat.S_ISDIR(file.st_mode) else (file.st_size, file.st_ctime_ns)
        value = 0xcbf29ce484222325
        for byte in (f"/{path.relative_to(directory)} {file.st_mode} {file.st_uid} {file.st_gid} "
                     f"{size} {changed}").encode():
            value = (value ^ byte) * 0x100000001b3 & MASK
        value = (value ^ value >> 30) * 0xbf58476d1ce4e5b9 & MASK
        total += value ^ value >> 27
    return str(total & MASK)
