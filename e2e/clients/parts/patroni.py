"""Patroni's own ZooKeeper class, without PostgreSQL."""

import tools
from certificates import PASSWORD, Certificates
from probe import stores
from servers import Server, digest, digest_users

# In the order of the lines that programs/patroni_nodes.py prints.
EXPECTED = {
    "initialize, two members, one with key_password": "True True True",
    "only the first gets the leader key": "True False",
    "the second sees the leader and the members": "one one two",
    "set_acls": "x509:CN=client:31 x509:CN=reader:1",
    "a reader reads, but does not write": "one False",
    "another certificate": "NoAuth",
    "auth_data: the super user by digest": "one",
    "auth_data: a super user by sasl": "one",
    "the leader leaves, the second takes over": "True two",
}


def cases(kind, folder):
    python = tools.python("patroni", "patroni[zookeeper,psycopg2-binary]==4.1.6", "kazoo[sasl]==2.11.0")
    made = Certificates(folder / "certificates")
    made.issue("reader")
    made.issue("stranger")
    made.encrypt("client", "encrypted.pem")
    settings = {**stores(made.folder, "server.pem", "trust.pem"), **digest_users(folder), "superUser": "root",
                "DigestAuthenticationProvider.superDigest": digest("super:secret")}
    with Server(kind, folder / "server", settings) as server:
        output = tools.run(python, "-B", tools.PROGRAMS / "patroni_nodes.py", server.secure, made.folder, PASSWORD, timeout=120)
    yield from zip(EXPECTED, output.splitlines(), EXPECTED.values(), strict=True)
