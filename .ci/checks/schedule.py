"""Runs parts in their order. Those that only compute step behind the later ones, which mostly wait for real servers."""

import time
from collections import deque
from contextlib import ExitStack
from dataclasses import replace

from . import sources
from .parts import Part
from .results import Record, Result
from .running import Run


class Lane:
    """Parts that run one after the other."""

    def __init__(self, parts: list[Part], results: dict[str, Result]) -> None:
        self.parts, self.results = parts, results
        self.waiting: deque[Part] = deque()
        self.running: tuple[Run, Record] | None = None

    def is_busy(self) -> bool:
        return bool(self.running or self.waiting)

    def step(self, *, behind: bool) -> None:
        if self.running:
            run, record = self.running
            if result := run.poll():
                self.running = None
                keep(run.part, record, result)
                self.report(run.part, result)
        elif self.waiting:
            self.start(self.waiting.popleft(), behind=behind)

    def start(self, part: Part, *, behind: bool) -> None:
        place = f"{self.parts.index(part) + 1} of {len(self.parts)}, about {part.minutes} min{', in the background' if behind else ''}"
        print(f"=== {part.name} ({place}): {part.about}", flush=True)
        record = Record(part)
        if (kept := record.read()) and kept.passed:
            self.report(part, replace(kept, remark="kept from an earlier run with the same inputs"))
        else:
            self.running = Run(part, record.log, behind=behind), record

    def report(self, part: Part, result: Result) -> None:
        self.results[part.name] = result
        print(f"=== {part.name} {result}\n", flush=True)

    def end(self) -> None:
        if self.running:
            self.running[0].end()


def run(parts: list[Part]) -> dict[str, Result]:
    results: dict[str, Result] = {}
    front, back = Lane(parts, results), Lane(parts, results)
    left = deque(parts)
    with ExitStack() as interruption:
        interruption.callback(front.end)
        interruption.callback(back.end)
        while left or front.is_busy() or back.is_busy():
            # Long parts measure times, and need the machine for themselves.
            while left and not front.is_busy() and (left[0].quick or not back.is_busy()):
                part = left.popleft()
                (back if part.background else front).waiting.append(part)
            front.step(behind=False)
            back.step(behind=front.is_busy())
            time.sleep(0.1 if front.running or back.running else 0)
    return results


def keep(part: Part, record: Record, result: Result) -> None:
    sources.forget()
    if Record(part).path == record.path:
        record.write(result)
    else:
        print("Its inputs have changed while it ran, so its result is not kept. With --at HEAD, you can edit meanwhile.")
