"""Plays the nodes of a Patroni cluster. Takes the secure address and the folder of the certificates; prints a line for each case."""

import os
import sys

from kazoo.exceptions import NoAuthError
from patroni.dcs.zookeeper import ZooKeeper
from patroni.postgresql.mpp import get_mpp

address, files, password = sys.argv[1:]


def node(name, certificate, **more):
    return ZooKeeper({"name": name, "scope": "db", "ttl": 30, "retry_timeout": 10, "loop_wait": 10, "hosts": [address],
                      "use_ssl": True, "verify": True, "cacert": f"{files}/ca.crt", "cert": f"{files}/{certificate}.crt",
                      "key": f"{files}/{certificate}.key", "set_acls": {"CN=client": ["ALL"], "CN=reader": ["READ"]}, **more}, get_mpp({}))


def reads(dcs):
    try:
        return dcs._client.get(dcs.leader_path)[0].decode()
    except NoAuthError:
        return "NoAuth"


def show(*results):
    print(*results, flush=True)


one, two = node("one", "client"), node("two", "client", key=f"{files}/encrypted.pem", key_password=password)
show(one.initialize(sysid="1"), one.touch_member({"role": "primary"}), two.touch_member({"role": "replica"}))
show(one.attempt_to_acquire_leader(), two.attempt_to_acquire_leader())
cluster = two.get_cluster()
show(cluster.leader.name, *sorted(member.name for member in cluster.members))
show(*sorted(f"{acl.id.scheme}:{acl.id.id}:{acl.perms}" for acl in one._client.get_acls(one.leader_path)[0]))
reader = node("reader", "reader")
show(reads(reader), reader.set_config_value("{}"))
show(reads(node("stranger", "stranger")))
show(reads(node("admin", "stranger", auth_data={"digest": "super:secret"})))
show(reads(node("root", "stranger", auth_data={"sasl": "root:root-secret"})))
one._client.stop()
show(two.attempt_to_acquire_leader(), reads(two))
# kazoo's threads would keep the process alive.
os._exit(0)
