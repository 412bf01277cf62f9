"""What deploy/vm and a virtual machine's agent say to each other, on one connection per command.

  frame              kind (one byte), length (four bytes, the highest first), that many bytes
  to the machine     r  the request, a JSON object: the first frame
                     i  input of the command; an empty one is its end
                     w  the size of the command's terminal: columns and rows, in decimal
                     s  a signal for the command, its number in decimal
  from the machine   o  output    e  errors    x  the exit code in decimal: the last frame

A request with "connect" is the only frame. The bytes of a forwarded connection follow it.
"""
import struct

HEADER = struct.Struct("!cI")
CHUNK = 1 << 16  # the largest frame either side sends, and the most it holds back for the other


def frame(kind, data=b""):
    return HEADER.pack(kind, len(data)) + data


class Frames:
    """Whole frames out of the bytes of a stream, however they come."""

    def __init__(self):
        self.rest = bytearray()

    def feed(self, data):
        self.rest += data
        while len(self.rest) >= HEADER.size:
            kind, length = HEADER.unpack_from(self.rest)
            end = HEADER.size + length
            if len(self.rest) < end:
                return
            whole = bytes(self.rest[HEADER.size:end])
            del self.rest[:end]
            yield kind, whole
