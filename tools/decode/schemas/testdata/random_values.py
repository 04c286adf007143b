"""Random scalars that favour the limits of their types."""
import math
import struct


def integer(rng, bits, signed=True):
    low, high = (-(1 << bits - 1), (1 << bits - 1) - 1) if signed else (0, (1 << bits) - 1)
    return rng.choice([low, high, 0, 1, min(high, 2**53 + 1), rng.randint(low, high), rng.randint(low, high) >> rng.randrange(bits)])


def double(rng, code="d", finite=False):
    bits = struct.unpack(code, rng.randbytes(struct.calcsize(code)))[0]
    value = rng.choice([bits, bits, rng.uniform(-1e3, 1e3), 0.1, -0.0, 1e21, math.nan, math.inf, -math.inf])
    return 1.5 if finite and not math.isfinite(value) else struct.unpack(code, struct.pack(code, value))[0]


def text(rng):
    return rng.choice(["", "NaN", "".join(rng.choices('ab "\\/<&\n\t\0\x1f\x7f\x85é\u202e\ufeff\ufffd日😀', k=rng.randrange(8)))])
