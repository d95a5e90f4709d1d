"""Stand-ins for the scheduler, the kubelets, the provisioner and the members.

Ensemble `eN` has three voters. Each has a loopback address, where it answers `srvr` and `conf` while its pod exists.
"""

import selectors
import socket
import threading
import time
import traceback
from collections import defaultdict
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field
from typing import NamedTuple

from control_plane import Api, Json

NODES = 50
IDS = (1, 2, 3)


def namespace(ensemble: int) -> str:
    return f"team-{ensemble // 5:04}"


class Member(NamedTuple):
    ensemble: int
    id: int

    def path(self) -> str:
        return f"/api/v1/namespaces/{namespace(self.ensemble)}/pods/e{self.ensemble}-{self.id}"

    def address(self) -> str:
        return f"127.{self.id}.{self.ensemble // 250}.{self.ensemble % 250 + 1}"

    def node(self) -> str:
        return f"node-{(self.ensemble * len(IDS) + self.id) % NODES}"

    def line(self) -> str:
        host = f"e{self.ensemble}-{self.id}.e{self.ensemble}-headless.{namespace(self.ensemble)}.svc.cluster.local"
        return f"server.{self.id}={host}:2888:3888:participant\n"


@dataclass
class Ensemble:
    leader: int = 1
    epoch: int = 1
    running: set[int] = field(default_factory=set)


class StandIns:
    """Runs in threads. If `are_busy`, the zxids grow, so the operator has progress to write to each status."""

    def __init__(self, api: Api, are_busy: bool) -> None:
        self.api, self.are_busy = api, are_busy
        self.ensembles: dict[int, Ensemble] = defaultdict(Ensemble)
        self.created_at: dict[Member, float] = {}
        self.listeners: dict[Member, socket.socket] = {}
        self.selector = selectors.DefaultSelector()
        self.workers = ThreadPoolExecutor(8)
        self.errors: list[str] = []
        for work in (self.watch_pods, self.watch_claims, self.serve):
            threading.Thread(target=self.guarded, args=(work,), daemon=True).start()

    def check(self) -> None:
        if self.errors:
            raise RuntimeError(f"a stand-in has failed: {self.errors[0]}")

    def guarded(self, work: Callable[..., None], *args: object) -> None:
        try:
            work(*args)
        except (OSError, RuntimeError, KeyError, ValueError):
            self.errors.append(traceback.format_exc())

    def watch_claims(self) -> None:
        for event, claim in self.api.watch("/api/v1/persistentvolumeclaims"):
            if event == "ADDED" and claim["status"]["phase"] != "Bound":
                self.workers.submit(self.guarded, self.bind, claim)

    def bind(self, claim: Json) -> None:
        path = "/api/v1/namespaces/{namespace}/persistentvolumeclaims/{name}".format(**claim["metadata"])
        self.api.patch(path, {"spec": {"volumeName": f"pvc-{claim['metadata']['uid']}"}})
        self.api.patch(f"{path}/status", {"status": {"phase": "Bound", "capacity": claim["spec"]["resources"]["requests"]}})

    def watch_pods(self) -> None:
        for event, pod in self.api.watch("/api/v1/pods"):
            member = Member(*map(int, pod["metadata"]["name"][1:].split("-")))
            ensemble = self.ensembles[member.ensemble]
            if event == "ADDED":
                self.created_at[member] = time.monotonic()
                self.listen(member)
                ensemble.running.add(member.id)
                if "podIP" not in pod["status"]:
                    self.workers.submit(self.guarded, self.start, member, pod)
            elif event == "DELETED":
                ensemble.running.remove(member.id)
                if ensemble.leader == member.id:
                    ensemble.leader, ensemble.epoch = max(ensemble.running, default=1), ensemble.epoch + 1

    def start(self, member: Member, pod: Json) -> None:
        if "nodeName" not in pod["spec"]:
            binding = {"metadata": {"name": pod["metadata"]["name"]}, "target": {"name": member.node()}}
            self.api.call("POST", f"{member.path()}/binding", binding)
        now, container = pod["metadata"]["creationTimestamp"], pod["spec"]["containers"][0]
        conditions = ("PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled")
        self.api.patch(f"{member.path()}/status", {"status": {
            "phase": "Running", "podIP": member.address(), "startTime": now,
            "conditions": [{"type": it, "status": "True", "lastTransitionTime": now} for it in conditions],
            "containerStatuses": [{
                "name": container["name"], "image": container["image"], "resources": container["resources"],
                "imageID": "sha256:" + "0" * 64, "containerID": "containerd://" + "0" * 64,
                "ready": True, "started": True, "restartCount": 0, "state": {"running": {"startedAt": now}},
            }],
        }})

    def listen(self, member: Member) -> None:
        if member not in self.listeners:
            self.listeners[member] = socket.create_server((member.address(), 2181))
            self.selector.register(self.listeners[member], selectors.EVENT_READ, (member, None))

    def serve(self) -> None:
        while True:
            for key, _ in self.selector.select():
                member, connection = key.data
                if connection is None:
                    connection, _address = self.listeners[member].accept()
                    self.selector.register(connection, selectors.EVENT_READ, (member, connection))
                    continue
                self.selector.unregister(connection)
                # The operator hangs up if an answer is late.
                with connection, suppress(ConnectionError):
                    connection.sendall(self.answer(member, connection.recv(16)).encode())

    def answer(self, member: Member, word: bytes) -> str:
        ensemble = self.ensembles[member.ensemble]
        if member.id not in ensemble.running:
            return ""
        if len(ensemble.running) < 2 or ensemble.leader not in ensemble.running:
            return "This ZooKeeper instance is not currently serving requests\n"
        if word.startswith(b"conf"):
            lines = "".join(Member(member.ensemble, it).line() for it in IDS)
            return f"clientPort=2181\nserverId={member.id}\nmembership: \n{lines}version=100000000"
        zxid = ensemble.epoch << 32 | (int(time.monotonic()) if self.are_busy else 0)
        mode = "leader" if member.id == ensemble.leader else "follower"
        return f"Zookeeper version: 3.9.5\nConnections: 9\nZxid: {zxid:#x}\nMode: {mode}\nNode count: 5\nEpoch: {ensemble.epoch}\n"
