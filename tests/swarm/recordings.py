"""Recordings in a directory, as NAME.FINGERPRINT.NUMBER.json.gz. A scenario can have several."""
import gzip
import json
from pathlib import Path


class Recordings:
    def __init__(self, directory):
        self.directory = Path(directory)
        self.directory.mkdir(parents=True, exist_ok=True)

    def _files(self, scenario):
        return sorted(self.directory.glob(f"{scenario.name}.{scenario.fingerprint()}.*.json.gz"))

    def has(self, scenario):
        return bool(self._files(scenario))

    def load(self, scenario):
        return [json.loads(gzip.decompress(path.read_bytes())) for path in self._files(scenario)]

    def add(self, scenario, recording):
        number = len(self._files(scenario))
        path = self.directory / f"{scenario.name}.{scenario.fingerprint()}.{number:03}.json.gz"
        partial = path.with_suffix(".partial")
        partial.write_bytes(gzip.compress(json.dumps(recording).encode(), 1))
        partial.rename(path)
