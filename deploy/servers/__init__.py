"""The parts of deploy/cluster. They run on Python 3.9, on Linux and on macOS."""
