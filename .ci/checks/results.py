"""The kept results: a file for each part and fingerprint. They are outside the clone, so a new clone of the same files has them."""

import json
from dataclasses import asdict, dataclass

from .parts import Part
from .repository import CACHE

FOLDER = CACHE / "checks"
# The parts, the variables and the commit, for --resume.
LAST_RUN = FOLDER / "last-run.json"


@dataclass(frozen=True)
class Result:
    passed: bool
    # In all, and the share of that in which Cargo compiled.
    seconds: int
    compiling: int
    remark: str

    def __str__(self) -> str:
        verdict = "passed" if self.passed else "FAILED"
        times = f"{self.seconds} s ({self.compiling} s to compile, {self.seconds - self.compiling} s to run)"
        return f"{verdict} in {times}" + (f": {self.remark}" if self.remark else "")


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
