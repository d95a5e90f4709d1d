"""The work tree and its files, and the checkouts in which parts run on a commit."""

import os
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CACHE = ROOT / (os.environ.get("ZK_E2E_CACHE") or Path.home() / ".cache/zk-e2e-cluster")


class UsageError(Exception):
    """A mistake in the command line or in the table."""


def files(pathspecs: list[str]) -> list[Path]:
    """The files of the work tree, committed or not."""
    # To git, no pathspec means all files.
    if not pathspecs:
        return []
    listing = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", *pathspecs]
    names = os.fsdecode(subprocess.check_output(listing, cwd=ROOT)).split("\0")
    return [ROOT / name for name in names if (ROOT / name).is_file()]


def commit_of(name: str) -> str:
    command = ["git", "rev-parse", "--verify", "--quiet", "--end-of-options", f"{name}^{{commit}}"]
    found = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)
    if found.returncode != 0:
        raise UsageError(f"there is no commit {name}; --at takes one as git names it, such as HEAD")
    return found.stdout.strip()


def check_out(commit: str, folder: Path) -> None:
    """Makes the folder a clean checkout. Its target folder and its unchanged files stay, so that Cargo compiles only what differs."""
    folder.mkdir(parents=True, exist_ok=True)
    # A repository of its own, and no worktree: .ci/as-user copies it, and tests build the last release from its history.
    for command in (
        ["init", "--quiet"],
        ["fetch", "--quiet", "--update-shallow", "--no-tags", str(ROOT), commit],
        ["checkout", "--quiet", "--force", "--detach", commit],
        ["clean", "--quiet", "-dffx", "--exclude=/target"],
    ):
        if subprocess.run(["git", *command], cwd=folder, check=False).returncode != 0:
            raise UsageError(f"cannot check {commit} out; see above, or delete {folder}")
