"""Answers the probes. Patroni alone would accept a replica that is cut off, because it caches etcd's data."""

import math
import time

import database
import peers

PORT = 8010
GRACE = 45  # seconds without a stream, so that replicas serve reads during a failover


class Handler(peers.QuietHandler):
    last_working = -math.inf
    alone = False  # the member has the only data, and serves it until Patroni takes over

    def do_GET(self):
        if Handler.alone and not database.is_primary("127.0.0.1"):
            passes = database.accepts_connections("127.0.0.1")
        else:
            Handler.alone = False
            passes = database.is_primary("127.0.0.1") if self.path == "/primary" else self.is_ready()
        self.send_response(200 if passes else 503)
        self.end_headers()

    def is_ready(self):
        status = database.status("/read-only-quorum?lag=64MB")
        if database.is_working(status):
            Handler.last_working = time.monotonic()
        return status and time.monotonic() - Handler.last_working < GRACE
