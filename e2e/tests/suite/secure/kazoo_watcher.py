"""Changes a node that it watches, so that event and answer leave the server together. kazoo's next ping is 13 s away."""

import sys

from kazoo.client import KazooClient  # type: ignore[import-not-found]

client = KazooClient(sys.argv[1], timeout=40, use_ssl=True, verify_certs=False)
client.start()
client.create("/watched")
for _ in range(20):
    client.get("/watched", watch=lambda _event: None)
    client.set_async("/watched", b"").get(timeout=10)
client.stop()
