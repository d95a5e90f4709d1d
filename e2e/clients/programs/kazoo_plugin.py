"""A pytest plugin that changes only the command by which kazoo's harness starts a server."""

import os
import subprocess
import types

from kazoo.testing import common


def start(args):
    config = args[-1]
    if "ZOOKEEPER_NODE" in os.environ:
        # Our server takes Java's options as keys.
        options = [word[2:] for word in args if word.startswith(("-Dzookeeper.Digest", "-Djava.security.auth", "-Dreadonlymode"))]
        with open(config, "a") as file:
            file.writelines(f"{option}\n" for option in options)
        with_kerberos = os.environ.get("ZOOKEEPER_JAAS_AUTH") == "gssapi"
        args = [os.environ["ZOOKEEPER_NODE_KERBEROS" if with_kerberos else "ZOOKEEPER_NODE"], "serve", config]
    else:
        args = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dzookeeper.fips-mode=false", *args[1:]]
    with open("servers.log", "a") as log:
        return subprocess.Popen(args, stdout=log, stderr=log)


common.subprocess = types.SimpleNamespace(Popen=start)
