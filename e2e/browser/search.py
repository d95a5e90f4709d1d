"""Searches the site in the folder that the argument names, and fails unless the right page is among the first three."""

import sys
from pathlib import Path

from playwright.sync_api import sync_playwright  # type: ignore[import-not-found]

WANTED = {
    "NoNode": "docs/guide/troubleshooting.html",
    "disk full": "docs/guide/troubleshooting.html#disks",
    "observer": "docs/guide/kubernetes.html#observers",
}

with sync_playwright() as playwright:
    page = playwright.chromium.launch(executable_path="/usr/bin/chromium").new_page()
    for words, wanted in WANTED.items():
        page.goto(f"{Path(sys.argv[1]).resolve().as_uri()}/index.html?search={words}")
        results = page.locator("#mdbook-searchresults a")
        results.first.wait_for()
        first = [str(it.get_attribute("href")) for it in results.all()[:3]]
        file, _, anchor = wanted.partition("#")
        if not any(it.startswith(file) and it.endswith(anchor) for it in first):
            sys.exit(f"a search for {words!r} finds {first}, and not {wanted}")
