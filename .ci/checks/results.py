"""The kept results: a file for each part and fingerprint. They are outside the clone, so a new clone of the same files has them."""

import json
import os
from dataclasses import asdict, dataclass
from pathlib import Path

from .parts import ROOT, Part

FOLDER = ROOT / (os.environ.get("ZK_E2E_CACHE") or Path.home() / ".cache/zk-e2e-cluster") / "checks"
# The parts and the variables, for --resume.
LAST_RUN = FOLDER / "last-run.json"


@dataclass(frozen=True)
class Result:
    passed: bool
    seconds: int
    remark: str

    def __str__(self) -> str:
        verdict = "passed" if self.passed else "FAILED"
        return f"{verdict} in {self.seconds} s" + (f": {self.remark}" if self.remark else "")


class Record:
    """The place of a part's result and log, for the part's inputs at this moment."""

    def __init__(self, part: Part) -> None:
        self.path = FOLDER / f"{part.name}-{part.fingerprint()}.json"
        self.log = self.path.with_suffix(".log")

    def read(self) -> Result | None:
        try:
            return Result(**json.loads(self.path.read_text()))
        except (FileNotFoundError, json.JSONDecodeError):
            # A file that a power cut has left empty is no result either.
            return None

    def write(self, result: Result) -> None:
        self.path.write_text(json.dumps(asdict(result)))

    def forget(self) -> None:
        self.path.unlink(missing_ok=True)
