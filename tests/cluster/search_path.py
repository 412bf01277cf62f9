"""Importing this module makes the modules in every folder of tests/cluster importable by name.

Python searches only the folder of the script that it runs, so each folder with scripts holds a
symbolic link to this file. A script imports it before the first module of another folder.
"""
import sys
from pathlib import Path


def add_folders():
    """Inserts the folders right after the entry of sys.path that provided this module."""
    modules = sorted(Path(__file__).resolve().parent.glob("*/*.py"))
    folders = dict.fromkeys(str(module.parent) for module in modules)
    entries = [Path(entry).resolve() for entry in sys.path]
    position = entries.index(Path(__file__).parent.resolve()) + 1
    sys.path[position:position] = folders


add_folders()
