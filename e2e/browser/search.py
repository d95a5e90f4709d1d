"""Opens the site in the folder that the argument names. Fails if a search misses its page, or a table is cut off."""

import sys
from pathlib import Path

from playwright.sync_api import sync_playwright  # type: ignore[import-not-found]

# The first result must be one of a task's guide or an alert's runbook.
WANTED = {
    "NoNode": "docs/guide/troubleshooting.html",
    "session expired": "docs/guide/sessions.html",
    "promote site": "docs/guide/failover.html",
    "upgrade rollback": "docs/guide/upgrade.html",
    "undo mistake": "docs/guide/command-line.html",
    "quorum lost": "docs/runbooks/ZooKeeperQuorumLost.html",
    "disk filling up": "docs/runbooks/ZooKeeperDiskFillingUp.html",
    "unplanned leader change": "docs/runbooks/ZooKeeperUnplannedLeaderChange.html",
    "writes lost": "docs/runbooks/ZooKeeperWritesLost.html",
    "ZooKeeperSlowFlush": "docs/runbooks/ZooKeeperSlowFlush.html",
}
# These words are in many pages, so a place among the first three will do.
COMMON = {
    "disk full": "docs/guide/troubleshooting.html#disks",
    "observer": "docs/guide/kubernetes.html#observers",
}
# A phone, and a laptop with the menu open. A wider screen only adds room.
WIDTHS = (360, 1280)
COUNT_CUT_OFF = "[...document.querySelectorAll('.table-wrapper')].filter(it => it.scrollWidth > it.clientWidth + 1).length"

site = Path(sys.argv[1]).resolve()
problems = []
with sync_playwright() as playwright:
    page = playwright.chromium.launch(executable_path="/usr/bin/chromium").new_page()
    for words, wanted in (WANTED | COMMON).items():
        page.goto(f"{site.as_uri()}/index.html?search={words}")
        results = page.locator("#mdbook-searchresults a")
        results.first.wait_for()
        first = [str(it.get_attribute("href")) for it in results.all()[: 3 if words in COMMON else 1]]
        file, _, anchor = wanted.partition("#")
        if not any(it.startswith(file) and it.endswith(anchor) for it in first):
            problems.append(f"a search for {words!r} finds {first}, and not {wanted}")
    for width in WIDTHS:
        page.set_viewport_size({"width": width, "height": 900})
        for path in sorted(it for it in site.rglob("*.html") if "<table" in it.read_text()):
            page.goto(path.as_uri())
            if count := page.evaluate(COUNT_CUT_OFF):
                problems.append(f"{path.relative_to(site)}: {count} tables are cut off at {width} px")
sys.exit("\n".join(problems) or None)
