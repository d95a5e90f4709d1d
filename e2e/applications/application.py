"""The frame of the Python applications. e2e/src/applications.rs describes how a test talks to them."""

import itertools
import time
import traceback
from collections.abc import Callable
from pathlib import Path


def run(work: Callable[[int], None], stored: Callable[[], str], failure: type[Exception]) -> None:
    """Works in rounds. In the end, `stored` must list the number of each round that did not raise `failure`."""
    done = set()
    for number in itertools.takewhile(lambda _: not Path("stop").exists(), itertools.count(1)):
        try:
            work(number)
        except failure:
            traceback.print_exc()
            print("round failed", flush=True)
        else:
            done.add(str(number))
            print("round done", flush=True)
        time.sleep(0.1)
    if lost := done - set(stored().split()):
        raise SystemExit(f"these rounds are lost: {lost}")
