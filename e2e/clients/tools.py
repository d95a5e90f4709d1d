"""Provides the programs that the cases run. What is missing is downloaded once; if that fails, the run fails."""

import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

APACHE_VERSION = os.environ.get("ZK_E2E_APACHE", "3.9.5")
PROGRAMS = Path(__file__).resolve().parent / "programs"
# The JVMs live for seconds, so the optimizing compiler would only cost time.
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx512m", "-Dfile.encoding=UTF-8"]


def run(*command, timeout=900, **options):
    """Runs a command and returns its output. If it fails, the error contains the output."""
    words = [str(word) for word in command]
    done = subprocess.run(words, capture_output=True, encoding="utf-8", errors="replace", timeout=timeout, **options)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(words)} failed:\n{done.stdout[-3000:]}{done.stderr[-3000:]}")
    return done.stdout


def say(text):
    print(text, file=sys.stderr, flush=True)


def need(*packages):
    """Installs the Debian packages that are missing, which needs root."""
    def is_there(package):
        query = subprocess.run(["dpkg-query", "-Wf", "${db:Status-Status}", package], capture_output=True, text=True)
        return query.stdout == "installed"

    missing = [package for package in packages if not is_there(package)]
    if missing:
        say(f"installing {' '.join(missing)}")
        run("apt-get", "update", "-q")
        run("apt-get", "install", "-qy", "--no-install-recommends", *missing,
            env={**os.environ, "DEBIAN_FRONTEND": "noninteractive"})


def need_program(program, package):
    if not shutil.which(program):
        need(package)


def provide(name, fill):
    """A folder in the cache, filled once. The layout is that of e2e/src/tools.rs, so both share Apache's jars."""
    cache = Path(os.environ.get("ZK_E2E_TOOLS") or Path.home() / ".cache" / "zk-e2e-clients").resolve()
    folder = cache / name
    folder.mkdir(parents=True, exist_ok=True)
    with open(folder.with_suffix(".lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / "complete").exists():
            say(f"preparing {folder}")
            fill(folder)
            (folder / "complete").touch()
    return folder


def versioned(name, *contents):
    """A name for the cache that changes with what the folder is made of."""
    return f"{name}-{hashlib.sha256(repr(contents).encode()).hexdigest()[:8]}"


def jars(name, *artifacts):
    """The class path of Maven artifacts (GROUP:NAME:VERSION[:CLASSIFIER]) and their dependencies."""
    def dependency(artifact: str) -> str:
        parts = zip(["groupId", "artifactId", "version", "classifier"], artifact.split(":"))
        return f"<dependency>{''.join(f'<{tag}>{part}</{tag}>' for tag, part in parts)}</dependency>"

    def fill(folder):
        listed = "".join(map(dependency, artifacts))
        (folder / "pom.xml").write_text(
            "<project><modelVersion>4.0.0</modelVersion><groupId>e2e</groupId><artifactId>clients</artifactId>"
            f"<version>1</version><dependencies>{listed}</dependencies></project>")
        run("mvn", "-B", "-q", "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies",
            "-DincludeScope=runtime", "-DoutputDirectory=lib", cwd=folder)

    return f"{provide(name, fill)}/lib/*"


def apache():
    """The class path of Apache's server and client."""
    # From 3.10 on, Netty is optional. TLS needs it.
    netty = [f"io.netty:netty-{name}:4.1.138.Final" for name in ("handler", "transport-native-epoll") if APACHE_VERSION.startswith("3.10.")]
    return jars(f"apache-zookeeper-{APACHE_VERSION}", f"org.apache.zookeeper:zookeeper:{APACHE_VERSION}",
                "org.slf4j:slf4j-simple:2.0.13", "io.dropwizard.metrics:metrics-core:4.1.12.1",
                "org.xerial.snappy:snappy-java:1.1.10.5", "commons-cli:commons-cli:1.5.0", *netty)


def compiled(source, class_path):
    """The class path with a Java file from `programs` compiled into it."""
    def fill(folder):
        run("javac", "-proc:none", "-encoding", "UTF-8", "-cp", class_path, "-d", folder, PROGRAMS / source)

    return f"{provide(versioned('classes', (PROGRAMS / source).read_text(), class_path), fill)}:{class_path}"


def python(name, *packages):
    """The interpreter of a virtual environment with these packages."""
    def fill(folder):
        need("libkrb5-dev")
        run(sys.executable, "-m", "venv", "--clear", folder)
        run(folder / "bin/pip", "install", "--quiet", *packages)

    return provide(versioned(name, packages), fill) / "bin/python"


def node(variable):
    """Our server's binary, which an environment variable names."""
    path = Path(os.environ.get(variable, ""))
    if not path.is_file():
        raise RuntimeError(f"{variable} must name a build of zookeeper-node")
    return path.resolve()
