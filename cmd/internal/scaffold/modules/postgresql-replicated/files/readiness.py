"""Answers the readiness probe. Patroni alone would accept a replica that is cut off, because it caches etcd's data."""

import math
import time

import database
import peers

PORT = 8010
GRACE = 45  # seconds without a stream, so that replicas serve reads during a failover


class Handler(peers.QuietHandler):
    last_working = -math.inf

    def do_GET(self):
        status = database.status("/read-only-quorum?lag=64MB")
        if database.is_working(status):
            Handler.last_working = time.monotonic()
        has_worked = time.monotonic() - Handler.last_working < GRACE
        self.send_response(200 if status and has_worked else 503)
        self.end_headers()
