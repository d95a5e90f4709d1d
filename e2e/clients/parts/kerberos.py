"""The Java client with a real KDC, and mixed ensembles whose servers prove who they are by Kerberos."""

import contextlib
import time

from kdc import Kdc
from probe import Probe, refusal
from servers import APACHE, JAAS, OURS, SASL_PROVIDER, Server, free_ports

KEYTABS = {"server": "zookeeper/localhost", "alice": "alice", "master": "hbase/one", "region": "hbase/two", "other": "other/localhost",
           "web": "HTTP/localhost", "quorum": "zkquorum/localhost", "stranger": "zkquorum/elsewhere"}


def cases(kind, folder):
    with Kdc(folder / "kdc", "TEST.ORG", KEYTABS) as kdc, Probe(folder, kdc.java_option) as probe:
        kdc.copy_key("web", "server")
        yield from clients(kind, folder, kdc, probe)
        yield from ensemble(kind, folder, kdc, probe)


def clients(kind, folder, kdc, probe):
    def server(name, **settings):
        return Server(kind, folder / name, {JAAS: kdc.jaas(name, Server="server"), **SASL_PROVIDER, **settings}, kdc)

    def session(subject, keytab, *steps, service="zookeeper"):
        settings = {"sasl.client.username": service, "sasl.client.canonicalize.hostname": "false"}
        return probe(subject.plain, *steps, login=kdc.login(keytab), settings=settings)

    with server("whole", superUser="hbase/two@TEST.ORG") as whole:
        yield "a user", session(whole, "alice", "who", "create /a auth:", "get /a"), "sasl:alice@TEST.ORG"
        yield "a user, reconnected", session(whole, "alice", "get /a", "reconnect", "get /a"), "ok"
        yield "a service, and the user's node", session(whole, "master", "who", "get /a"), "sasl:hbase/one@TEST.ORG; NOAUTH"
        yield "a super user", session(whole, "region", "get /a"), "ok"
        yield "a ticket for another service", refusal(session(whole, "alice", "get /", service="other")), "refused"
        yield "a ticket for another key in the keytab", refusal(session(whole, "alice", "get /", service="HTTP")), "refused"
    host, realm = {"kerberos.removeHostFromPrincipal": "true"}, {"kerberos.removeRealmFromPrincipal": "true"}
    with server("host", **host) as subject:
        yield "removeHost", session(subject, "master", "who"), "sasl:hbase@TEST.ORG"
    with server("realm", **realm) as subject:
        yield "removeRealm", session(subject, "master", "who"), "sasl:hbase/one"
    with server("both", **host, **realm, sessionRequireClientSASLAuth="true") as both:
        yield "both, as HBase has it: a master", session(both, "master", "create /hbase auth:", "acl /hbase"), "sasl:hbase"
        yield "both: a region server on another host", session(both, "region", "get /hbase"), "ok"
        yield "both: a user", session(both, "alice", "who", "get /hbase"), "sasl:alice; NOAUTH"


def ensemble(kind, folder, kdc, probe):
    """Server 3 is of the given kind and leads. Server 1 is Apache's, and server 2 is ours."""
    first = free_ports(6)
    settings = {f"server.{n}": f"localhost:{first + 2 * n - 2}:{first + 2 * n - 1}" for n in (1, 2, 3)}
    settings |= {f"quorum.auth.{key}": "true" for key in ("enableSasl", "learnerRequireSasl", "serverRequireSasl")}
    settings |= {"initLimit": 10, "syncLimit": 5, "quorum.auth.kerberos.servicePrincipal": "zkquorum/_HOST",
                 JAAS: kdc.jaas("quorum", QuorumServer="quorum", QuorumLearner="quorum")}
    servers = [Server(each, folder / f"member-{n}", settings, kdc, myid=n) for n, each in enumerate((APACHE, OURS, kind), 1)]
    with contextlib.ExitStack() as stack:
        for server in reversed(servers):
            stack.callback(server.stop)
            server.start()
        yield "quorum.auth: this kind leads both kinds", elect_last(servers), "follower follower leader"
        writes = [probe(server.plain, f"create /{n} world:anyone", "get /0") for n, server in enumerate(servers)]
        yield "quorum.auth: a write through each", " ".join(writes), "ok ok ok"
        *others, last = servers
        last.stop()
        last.settings[JAAS] = kdc.jaas("stranger", QuorumServer="quorum", QuorumLearner="stranger")
        last.start()
        yield "quorum.auth: a principal of another host", stranger(last, others), "refused by both kinds"


def elect_last(servers):
    """Restarts other leaders until the last server leads, and returns the modes."""
    modes = [server.wait() for server in servers]
    for _ in range(3):
        if "leader" not in modes[:-1]:
            break
        leader = servers[modes.index("leader")]
        leader.stop()
        leader.start()
        leader.wait()
        modes = [server.wait() for server in servers]
    return " ".join(modes)


def stranger(server, others):
    """Waits until the server serves, or until the logs of all others show that they have refused it."""
    deadline = time.monotonic() + 30
    while time.monotonic() < deadline:
        is_named = all("zkquorum/elsewhere" in (other.folder / "log").read_text() for other in others)
        time.sleep(1)
        if server.mode():
            return "serves"
        if is_named:
            return "refused by both kinds"
    return "does not serve, but a log does not say why"
