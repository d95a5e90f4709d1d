"""Opens the page in Chromium, kills the leader, and checks what people and screen readers get.

Usage: page.py URL ID=PID... If ZK_E2E_SCREENSHOTS names a folder, the screenshots for the docs are written there.
"""

import os
import re
import shutil
import signal
import subprocess
import sys
import time

from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import expect, sync_playwright

FLAGS = [
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
]
# The page promises two seconds. The test only fails far beyond that, because CI runs on busy machines.
NEWS_WITHIN_S = 20
PATIENCE_MS = 60_000
WALL = {"width": 1440, "height": 900}
PHONE = {"width": 390, "height": 844}
LOOKS = [("light", "light", WALL), ("dark", "dark", WALL), ("phone", "dark", PHONE)]


def kill_the_leader(page, pids):
    expect(page.locator("#verdict")).to_have_text("All members serve")
    expect(page.get_by_role("row")).to_have_count(len(pids) + 1)
    leader = page.get_by_role("row").filter(has_text="leader").get_by_role("rowheader").inner_text()
    news = page.get_by_role("status")
    before = news.text_content()
    begin = time.monotonic()
    os.kill(pids[leader], signal.SIGKILL)
    while (said := news.text_content()) == before:
        assert time.monotonic() - begin < NEWS_WITHIN_S, "the page says nothing about the leader"
        page.wait_for_timeout(20)
    print(f"{time.monotonic() - begin:.2f} s after kill -9 of member {leader} the page says: {said}")
    crash = page.locator("#timeline .change").filter(has_text="Crash, unplanned")
    expect(crash).to_contain_text(re.compile(f"[Mm]ember {leader}"))
    expect(page.locator("#verdict")).to_have_text("All members serve")


def read_the_figures(page):
    expect(page.locator("#facts")).to_contain_text(re.compile(r"Version\d.*Connect127\.0\.0\.1:.*Zxid0x.*BackupsOff"))
    expect(page.locator("#rows tr").first).to_contain_text(re.compile(r" ms.* MiB"))


def use_the_keyboard(page):
    def next_stop(locator):
        page.keyboard.press("Tab")
        expect(locator).to_be_focused()
        expect(locator).to_have_css("outline-style", "solid")

    next_stop(page.get_by_role("button", name="Pause"))
    for state in ["Paused", "Live"]:
        page.keyboard.press("Enter")
        expect(page.locator("#link")).to_have_text(state)
    next_stop(page.get_by_role("button", name="Dark"))
    for scheme in ["dark", "light"]:
        page.keyboard.press("Space")
        expect(page.locator("html")).to_have_css("color-scheme", scheme)
    next_stop(page.get_by_role("group", name="Members"))
    timeline = page.get_by_role("group", name="Leader changes and steps")
    next_stop(timeline)
    # The focus outlasts an update.
    expect(page.locator("#axis")).not_to_have_text(page.locator("#axis").text_content())
    expect(timeline).to_be_focused()
    timeline.blur()


def look(page, scheme, size):
    page.emulate_media(color_scheme=scheme)
    page.set_viewport_size(size)
    expect(page.locator("html")).to_have_css("color-scheme", scheme)


def check_accessibility(page):
    for name, scheme, size in LOOKS:
        look(page, scheme, size)
        results = Axe().run(page)
        assert results.violations_count == 0, f"{name}: {results.generate_report()}"
        assert page.evaluate("document.documentElement.scrollWidth") <= size["width"], f"{name}: too wide"
    print("axe-core finds nothing in light, in dark and on a phone")


def draw_every_verdict(page):
    """Lets the page receive its own ensemble again, with each health and each cause that the operator knows."""
    page.evaluate("link.source.onmessage = () => { link.heardAt = Date.now() }")
    show = """([health, cause, ageMs]) => {
        const [ensemble] = ensembles.values();
        ensemble.verdict = { health, headline: `It is ${health}`, reason: "Any" };
        ensemble.problems = [{ message: "a problem" }];
        ensemble.observedAtMs = now() - ageMs;
        ensemble.status.leaderChanges.history.at(-1).cause = cause;
        draw();
    }"""
    causes = page.evaluate("link.causes")
    assert causes["move"]["isPlanned"]
    healths = ["Healthy", "Progressing", "Suspended", "Warning", "Down", "Unknown"]
    for size in [WALL, PHONE]:
        page.set_viewport_size(size)
        for health, (cause, told) in zip(healths * 2, causes.items()):
            page.evaluate(show, [health, cause, 0])
            expect(page.locator("#verdict")).to_have_text(f"It is {health}")
            assert ("good" in page.locator("#hero").get_attribute("class")) == (health == "Healthy")
            kind = "planned" if told["isPlanned"] else "unplanned"
            expect(page.locator("#timeline .change").first).to_contain_text(f", {kind}: {told['words']}")
            assert page.locator("#problems").bounding_box()["y"] < size["height"], "problems come first"
        page.evaluate(show, ["Healthy", "crash", 600_000])
        expect(page.locator("#verdict")).to_have_text("Unknown")
        expect(page).to_have_title(re.compile("^Unknown"))
        expect(page.locator("#leadership")).to_contain_text("10 min old")


def take_screenshots(page, folder):
    # Let the graphs go on after the crash.
    page.wait_for_timeout(40_000)
    for name, scheme, size in LOOKS:
        look(page, scheme, size)
        page.evaluate("scrollTo(0, 0)")
        path = os.path.join(folder, f"page-{name}.png")
        page.screenshot(path=path, full_page=size is WALL)
        subprocess.run(["pngquant", "--force", "--nofs", "--output", path, path], check=True)


def main(url, *members):
    pids = {id: int(pid) for id, pid in (member.split("=") for member in members)}
    expect.set_options(timeout=PATIENCE_MS)
    with sync_playwright() as playwright:
        # Chromium's sandbox does not work for root.
        browser = playwright.chromium.launch(
            executable_path=shutil.which("chromium"), headless=True, args=FLAGS, chromium_sandbox=os.geteuid() != 0
        )
        page = browser.new_page(viewport=WALL, color_scheme="light")
        page.set_default_timeout(PATIENCE_MS)
        problems = []
        page.on("pageerror", lambda error: problems.append(str(error)))
        page.on("console", lambda message: "Content Security Policy" in message.text and problems.append(message.text))
        page.on("request", lambda request: request.url.startswith((url, "data:")) or problems.append(request.url))
        page.goto(url)
        kill_the_leader(page, pids)
        read_the_figures(page)
        use_the_keyboard(page)
        if folder := os.environ.get("ZK_E2E_SCREENSHOTS"):
            take_screenshots(page, folder)
        check_accessibility(page)
        draw_every_verdict(page)
        assert not problems, problems
        browser.close()


main(*sys.argv[1:])
