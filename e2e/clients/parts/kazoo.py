"""kazoo's own suite, whole and unchanged, with its tests of TLS, DIGEST-MD5 and Kerberos."""

import contextlib
import os
import re
import shlex
import signal
import subprocess
from collections import Counter
from pathlib import Path
from xml.etree import ElementTree

import tools
from kdc import Kdc
from servers import OURS, free_ports

# kazoo's harness uses X509Extension, which later releases of pyOpenSSL lack.
PACKAGES = ["kazoo==2.11.0", "pytest==8.*", "pytest-timeout", "objgraph", "gevent", "eventlet", "pyjks", "pyopenssl==24.*",
            "pure-sasl", "kerberos"]


def cases(kind, folder):
    results = suite(kind, folder)
    for name, result in results.items():
        if result != "passed" or "ReadOnly" in name or "SASL" in name or "SSL" in name:
            yield name, result, "passed"
    counts = Counter(results.values())
    total = ", ".join(f"{counts[word]} {word}" for word in ("passed", "failed", "skipped"))
    yield "all tests", total, total if results else "some tests"


def suite(kind, folder):
    """Runs pytest, and returns the result of each test."""
    python = tools.python("kazoo-suite", *PACKAGES)
    with Kdc(folder / "kdc", "KAZOOTEST.ORG", {"server": "zookeeper/127.0.0.1", "client": "client"}) as kdc:
        environment = {name: value for name, value in kdc.environment.items() if not name.startswith("ZOOKEEPER_")}
        environment |= {"CI": "true", "KRB5_TEST_ENV": str(kdc.folder), "TMPDIR": str(folder), "PYTHONPATH": str(tools.PROGRAMS),
                        "ZOOKEEPER_VERSION": version(kind), "ZOOKEEPER_PORT_OFFSET": str(free_ports(30))}
        if kind == OURS:
            environment |= {name: str(tools.node(name)) for name in ("ZOOKEEPER_NODE", "ZOOKEEPER_NODE_KERBEROS")}
            environment["ZOOKEEPER_CLASSPATH"] = "unused"
        else:
            environment["ZOOKEEPER_CLASSPATH"] = tools.apache()
        command = [python, "-B", "-m", "pytest", "-v", "-p", "kazoo_plugin", "-p", "no:cacheprovider", "--timeout=180",
                   "--junitxml=results.xml", "--pyargs", "kazoo.tests", *shlex.split(os.environ.get("KAZOO_PYTEST", ""))]
        with open(folder / "pytest.log", "w") as log:
            pytest = subprocess.Popen(command, cwd=folder, env=environment, stdout=log, stderr=log, start_new_session=True)
        try:
            pytest.wait()
        finally:
            # The group holds the servers that the harness has left behind.
            with contextlib.suppress(ProcessLookupError):
                os.killpg(pytest.pid, signal.SIGKILL)
    return dict(map(outcome, ElementTree.parse(folder / "results.xml").iter("testcase")))


def version(kind: str) -> str:
    """What the suite must find in `envi`. Ours follows Apache's advisories, so it can be ahead of the release that we compare with."""
    if kind != OURS:
        return tools.APACHE_VERSION
    page = Path(__file__).resolve().parents[3] / "docs/reference/advisories.md"
    promised = re.search(r"`([0-9.]+)-zookeeper-node-", page.read_text(encoding="utf-8"))
    if not promised:
        raise RuntimeError(f"{page} does not name the version that the server announces")
    return promised[1]


def outcome(test):
    name = f"{test.get('classname')}.{test.get('name')}".split("kazoo.tests.")[-1]
    tags = {child.tag for child in test}
    return name, "failed" if tags & {"failure", "error"} else "skipped" if "skipped" in tags else "passed"
