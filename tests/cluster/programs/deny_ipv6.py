"""deny_ipv6.py COMMAND...: runs a command for which socket(AF_INET6) fails with EAFNOSUPPORT.

This is how a process notices a kernel that was booted with ipv6.disable=1. tests/vm boots one.
"""
import ctypes
import errno
import os
import socket
import sys

ALLOW, FAIL_WITH, EQUALS = 0x7FFF0000, 0x50000, 4  # seccomp.h


class Comparison(ctypes.Structure):
    _fields_ = [("argument", ctypes.c_uint), ("operator", ctypes.c_int),
                ("first", ctypes.c_uint64), ("second", ctypes.c_uint64)]


def main():
    seccomp = ctypes.CDLL("libseccomp.so.2")
    seccomp.seccomp_init.restype = ctypes.c_void_p
    rules = ctypes.c_void_p(seccomp.seccomp_init(ALLOW))
    call = seccomp.seccomp_syscall_resolve_name(b"socket")
    is_ipv6 = ctypes.byref(Comparison(0, EQUALS, socket.AF_INET6, 0))
    if (seccomp.seccomp_rule_add_array(rules, FAIL_WITH | errno.EAFNOSUPPORT, call, 1, is_ipv6)
            or seccomp.seccomp_load(rules)):
        sys.exit("cannot load the seccomp filter")
    os.execvp(sys.argv[1], sys.argv[1:])


if __name__ == "__main__":
    main()
