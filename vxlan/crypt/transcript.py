#!/usr/bin/env python3
"""Computes what two nodes say to each other, from docs/protocol/tunnel.md and nothing of Shoal's.

Prints the transcript; `--check FILE` compares it instead. X25519 (RFC 7748), ChaCha20-Poly1305
(RFC 8439) and HChaCha20 are written out here, hashes are the standard library's.
"""
import hashlib
import hmac
import struct
import sys

P = 2 ** 255 - 19


def x25519(secret, point):
    k = int.from_bytes(secret, "little") & ~7 & (1 << 255) - 1 | 1 << 254
    u = int.from_bytes(point, "little") & (1 << 255) - 1
    x2, z2, x3, z3, swap = 1, 0, u, 1, 0
    for t in reversed(range(255)):
        bit = k >> t & 1
        if swap ^ bit:
            x2, z2, x3, z3 = x3, z3, x2, z2
        swap = bit
        a, b, c, d = x2 + z2, x2 - z2, x3 + z3, x3 - z3
        da, cb, aa, bb = d * a % P, c * b % P, a * a % P, b * b % P
        x3, z3 = (da + cb) ** 2 % P, u * (da - cb) ** 2 % P
        x2, z2 = aa * bb % P, (aa - bb) * (aa + 121665 * (aa - bb)) % P
    if swap:
        x2, z2 = x3, z3
    return (x2 * pow(z2, P - 2, P) % P).to_bytes(32, "little")


def public(secret):
    return x25519(secret, (9).to_bytes(32, "little"))


def rounds(words):
    def quarter(a, b, c, d):
        for x, y, z, turn in ((a, b, d, 16), (c, d, b, 12), (a, b, d, 8), (c, d, b, 7)):
            words[x] = words[x] + words[y] & 0xffffffff
            mixed = words[z] ^ words[x]
            words[z] = (mixed << turn | mixed >> 32 - turn) & 0xffffffff
    for _ in range(10):
        for i in range(4):
            quarter(i, 4 + i, 8 + i, 12 + i)
        for i in range(4):
            quarter(i, 4 + (i + 1) % 4, 8 + (i + 2) % 4, 12 + (i + 3) % 4)
    return words


def chacha_state(key, rest):
    return list(struct.unpack("<16L", b"expand 32-byte k" + key + rest))


def stream(key, nonce, first, size):
    out = b""
    for block in range(first, first + size // 64 + 1):
        start = chacha_state(key, struct.pack("<L", block) + nonce)
        words = rounds(list(start))
        out += struct.pack("<16L", *((a + b) & 0xffffffff for a, b in zip(start, words)))
    return out[:size]


def seal(key, nonce, text, bound=b""):
    sealed = bytes(a ^ b for a, b in zip(text, stream(key, nonce, 1, len(text))))
    once = stream(key, nonce, 0, 32)
    r = int.from_bytes(once[:16], "little") & 0x0ffffffc0ffffffc0ffffffc0fffffff
    data = b"".join(part + bytes(-len(part) % 16) for part in (bound, sealed))
    data += struct.pack("<QQ", len(bound), len(sealed))
    total = 0
    for i in range(0, len(data), 16):
        total = (total + int.from_bytes(data[i:i + 16] + b"\1", "little")) * r % (2 ** 130 - 5)
    tag = total + int.from_bytes(once[16:], "little") & (1 << 128) - 1
    return sealed + tag.to_bytes(16, "little")


def xseal(key, nonce, text, bound):
    words = rounds(chacha_state(key, nonce[:16]))
    return seal(struct.pack("<8L", *words[:4], *words[12:]), bytes(4) + nonce[16:], text, bound)


def counted(number):
    return bytes(4) + struct.pack("<Q", number)


class Noise:
    """SymmetricState of the Noise specification, revision 34, with SHA-256 and ChaChaPoly."""

    def __init__(self):
        self.h = self.ck = b"Noise_IK_25519_ChaChaPoly_SHA256"
        self.k, self.n = b"", 0

    def mix_hash(self, data):
        self.h = hashlib.sha256(self.h + data).digest()

    def hkdf(self, data):
        key = hmac.digest(self.ck, data, "sha256")
        first = hmac.digest(key, b"\1", "sha256")
        return first, hmac.digest(key, first + b"\2", "sha256")

    def mix_key(self, data):
        (self.ck, self.k), self.n = self.hkdf(data), 0

    def encrypt_and_hash(self, text):
        sealed = seal(self.k, counted(self.n), text, self.h)
        self.n += 1
        self.mix_hash(sealed)
        return sealed


def blake(key, data, size=32):
    return hashlib.blake2b(data, key=key, digest_size=size).digest()


def transcript(version):
    a, b = b"\x0a" * 32, b"\x0b" * 32            # static secrets
    ea, eb = b"\x11" * 32, b"\x22" * 32          # ephemeral ones
    index_a, index_b = b"\0" + b"\x11" * 3, b"\0" + b"\x22" * 3
    newest = version - 1 << 4                    # after the lanes, beside the bit for AES-256-GCM
    terms_a, terms_b = bytes([3, newest | 1]), bytes([1, newest])
    time = struct.pack(">Q", 1_700_000_000_123_456_789)

    header = b"St\1\1" + index_a
    noise = Noise()
    noise.mix_hash(header + b"cluster")
    noise.mix_hash(public(b))
    noise.mix_hash(public(ea))
    noise.mix_key(x25519(ea, public(b)))          # es
    message = public(ea) + noise.encrypt_and_hash(public(a))
    noise.mix_key(x25519(a, public(b)))           # ss
    message = header + message + noise.encrypt_and_hash(time + terms_a)
    message += blake(blake(public(b), b"shoal tunnel mac1"), message, 16)
    yield "initiation", message + bytes(16)

    # What a busy b answers: a cookie for 192.0.2.1:4790.
    cookie = blake(b"\x22" * 32, bytes([4, 192, 0, 2, 1]) + struct.pack(">H", 4790), 16)
    nonce = b"\x22" * 24
    key = blake(public(b), b"shoal tunnel cookie")
    yield "cookie", b"St\1\3" + index_a + nonce + xseal(key, nonce, cookie, message[-16:])
    yield "initiation", message + blake(cookie, message, 16)

    noise.mix_hash(public(eb))
    noise.mix_key(x25519(eb, public(ea)))         # ee
    noise.mix_key(x25519(eb, public(a)))          # se
    message = b"St\1\2" + index_a + public(eb) + noise.encrypt_and_hash(index_b + terms_b)
    yield "response", message + blake(blake(public(a), b"shoal tunnel mac1"), message, 16)

    from_a, from_b = noise.hkdf(b"")              # Split()
    control = b"shoal tunnel control"
    number = struct.pack(">Q", 0)
    start = b"St" + bytes([version])
    ping = start + b"\4" + index_b + number + seal(blake(from_a, control), counted(0), b"\1")
    yield "ping", ping
    yield "pong", start + b"\4" + index_a + number + seal(blake(from_b, control), counted(0), b"\2")
    for n, frame in enumerate((b"first frame", b"second")):
        header = b"\x82" + index_b[1:] + struct.pack(">L", n)  # of a's third lane
        text = frame + struct.pack(">L", 4097 << 8)
        yield "record", header + seal(blake(from_a, b"shoal tunnel data"), header + bytes(4), text,
                                      header)
    for index, key in ((index_b, from_a), (index_a, from_b)):  # as the kernel is told them
        salt = blake(key, b"shoal tunnel esp salt")[:4]
        yield "esp", b"\x53" + index[1:] + blake(key, b"shoal tunnel esp") + salt

    # The messages of docs/protocol/relays.md: a probe, a reply, an offer and an envelope.
    at_a, at_b = (bytes([4, 192, 0, 2, host]) + struct.pack(">H", 4790) for host in (1, 2))
    probe = struct.pack(">LQ", 1, 2)
    for n, text in enumerate((b"\1" + probe, b"\2" + probe + at_b, b"\3\1" + at_a + b"\0" + at_b,
                              b"\5" + public(b) + ping), 1):
        header = start + b"\5" + index_b + struct.pack(">Q", n)
        yield "message", header + seal(blake(from_a, control), counted(n), text, header)


def main():
    text = "".join(f"{name} {packet.hex()}\n" for name, packet in transcript(3))
    if sys.argv[1:2] != ["--check"]:
        sys.stdout.write(text)
        return 0
    with open(sys.argv[2], encoding="ascii") as file:
        if file.read() == text:
            return 0
    print(f"{sys.argv[2]} is not what the protocol says; this would be:\n{text}")
    return 1


if __name__ == "__main__":
    sys.exit(main())
