"""Seeded sequences of faults. The first faults weaken the cluster, and the last one hits tasks.

All faults last until the sequence ends. Only the last one is aimed at tasks, because the two
systems may place replacements differently, and a further fault would then hit different tasks.
"""
import random

# The generator picks one of the words between bars.
WEAKENING = (
    "stop|kill|pause daemon h1",
    "cut h1 h4",
    "stop|pause containerd h4",
    "stop|kill|pause daemon h3|h4|h4",
    "power-off|reboot|cut h1",
)
# Only a task's own node sees an exit, so exits are tried with both numbers of managers.
HITTING = (
    ("managers 1", "exit h4"),
    ("managers 1|3", "reboot-without-containerd|reboot-without-containerd|reboot h4"),
    ("managers 1|3", "power-off|cut|power-off|reboot h3|h4|h4"),
    ("managers 3", "exit h4"),
)
PAUSE = "wait 5|20"  # less or more than a manager needs to mark a node as down
LAST_PAUSE = "wait 50"  # enough for Swarm to replace a task, and for Shoal to exceed the margin


def generate(seed: int, faults: int) -> list[str]:
    """The tables' lengths are coprime, so 20 consecutive seeds end with every pair of rows."""
    rng = random.Random(seed)
    weakening = [WEAKENING[seed % len(WEAKENING)], *rng.choices(WEAKENING, k=faults)][:faults - 1]
    setup, hit = HITTING[seed % len(HITTING)]
    lines = [setup, *(line for fault in reversed(weakening) for line in (fault, PAUSE)),
             hit, LAST_PAUSE]
    return [" ".join(rng.choice(word.split("|")) for word in line.split()) for line in lines]
