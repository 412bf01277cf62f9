class Failure(Exception):
    """What could not be done, as a sentence for who asked for it."""


class Misuse(Exception):
    """The command was written wrongly."""
