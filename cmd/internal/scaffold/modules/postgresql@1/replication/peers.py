"""What a member has on its volume, and how the other members learn it."""

import dataclasses
import hashlib
import http.client
import http.server
import json
import os
import socket
import subprocess
import threading
from pathlib import Path

MEMBERS = os.environ["MEMBERS"].split(",")
SELF = MEMBERS[int(os.environ["MEMBER_INDEX"])]
OTHERS = [host for host in MEMBERS if host != SELF]
PORT = 8009

DATA = Path(os.environ["PGDATA"])
KEY = DATA.parent / "cluster/key.pem"  # the private key and certificate with which members log in to each other
ETCD = DATA.parent / "cluster" / SELF  # etcd's data is only valid under the same host name
FORMED = ETCD / "formed"  # exists once the etcd cluster has had a majority


@dataclasses.dataclass
class State:
    host: str
    has_data: bool
    has_etcd: bool
    formed: bool
    must_copy: bool  # Berth knows that the set has had data
    key: str

    @property
    def empty(self):
        return not self.has_data and not self.has_etcd

    @property
    def alone(self):
        """Reports whether the member has data that it has never shared."""
        return self.has_data and not self.key


def own_state():
    return State(
        host=SELF,
        has_data=DATA.exists() and any(DATA.iterdir()),
        has_etcd=(ETCD / "member/wal").exists(),
        formed=FORMED.exists(),
        must_copy=os.environ.get("BERTH_REJOIN") == "true",
        key=KEY.read_text() if KEY.exists() else "",
    )


def other_states(hosts=OTHERS):
    """Returns the states of the other members that answer."""
    answers = [request(host, PORT, "/") for host in hosts if host != SELF]
    states = [State(**json.loads(answer)) for answer in answers if answer]
    return [state for state in states if state.host in OTHERS]


def all_empty(others):
    """A member that does not answer may have data, so it does not count as empty."""
    return {state.host for state in others if state.empty} == set(OTHERS)


def request(host, port, path, body=None, tls=None):
    """Sends a GET request, or posts a body as JSON. Returns the answer, or None after any failure."""
    if tls:
        connection = http.client.HTTPSConnection(host, port, timeout=3, context=tls)
    else:
        connection = http.client.HTTPConnection(host, port, timeout=2)
    try:
        if body is None:
            connection.request("GET", path)
        else:
            connection.request("POST", path, json.dumps(body))
        response = connection.getresponse()
        return response.read() if response.status == 200 else None
    except (OSError, http.client.HTTPException):
        return None
    finally:
        connection.close()


def resolve(host):
    try:
        return socket.gethostbyname(host)
    except OSError:
        return None


class QuietHandler(http.server.BaseHTTPRequestHandler):
    timeout = 5

    def log_message(self, *_):
        pass


class StateHandler(QuietHandler):
    def do_GET(self):
        # The state includes the key. Other pods must not get it, even if another network policy lets them connect.
        if self.client_address[0] not in map(resolve, OTHERS):
            self.send_error(403)
            return
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(dataclasses.asdict(own_state())).encode())


def serve(port, handler):
    server = http.server.ThreadingHTTPServer(("", port), handler)
    threading.Thread(target=server.serve_forever, args=[None], daemon=True).start()


def generate_key():
    names = ",".join(f"DNS:{host}" for host in MEMBERS)
    command = [
        "openssl", "req", "-x509", "-noenc", "-keyout", "-", "-days", "36500", "-subj", "/CN=postgres",
        "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
        "-addext", "keyUsage=digitalSignature,keyCertSign",
        "-addext", f"subjectAltName=IP:127.0.0.1,{names}",
    ]
    return subprocess.check_output(command, text=True)


def save_key(key):
    temporary = KEY.with_suffix(".new")
    temporary.write_text(key)
    sync(temporary)
    temporary.replace(KEY)
    sync(KEY.parent)


def derive(purpose):
    """Returns a value that only the holders of the key know."""
    return hashlib.sha256(purpose.encode() + KEY.read_bytes()).hexdigest()


def sync(path):
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)
