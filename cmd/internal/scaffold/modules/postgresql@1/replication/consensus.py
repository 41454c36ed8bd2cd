"""Runs the member's etcd, and changes the membership of the etcd cluster."""

import base64
import json
import shutil
import ssl
import subprocess

import peers
from peers import ETCD, KEY, MEMBERS, SELF

CERTIFICATE = "/tmp/certificate.pem"  # etcd does not accept a CA file that also has the key


def peer_url(host):
    return f"https://{host}:2380"


def start(cluster_state):
    """Starts etcd, which ignores the options for the initial cluster once it has data."""
    options = {
        "name": SELF,
        "data-dir": ETCD,
        "log-level": "error",
        "listen-client-urls": "https://0.0.0.0:2379",
        "listen-peer-urls": "https://0.0.0.0:2380",
        "advertise-client-urls": f"https://{SELF}:2379",
        "initial-advertise-peer-urls": peer_url(SELF),
        "initial-cluster": ",".join(f"{host}={peer_url(host)}" for host in MEMBERS),
        "initial-cluster-state": cluster_state,
        "initial-cluster-token": peers.derive("etcd"),
        "heartbeat-interval": 250,
        "election-timeout": 1250,
        "auto-compaction-retention": "1h",
        "snapshot-count": 5000,
        "max-wals": 2,
        # The key identifies a member, whose new address may not be in DNS yet.
        "experimental-peer-skip-client-san-verification": "true",
    }
    for prefix in ("", "peer-"):
        options[prefix + "client-cert-auth"] = "true"
        options[prefix + "trusted-ca-file"] = CERTIFICATE
        options[prefix + "cert-file"] = CERTIFICATE
        options[prefix + "key-file"] = KEY
    subprocess.check_call(["openssl", "x509", "-in", KEY, "-out", CERTIFICATE])
    return subprocess.Popen(["etcd"] + [f"--{name}={value}" for name, value in options.items()])


def stop(etcd):
    """Gives etcd time to hand over its leadership, which cannot succeed if the other members stop too."""
    etcd.terminate()
    try:
        etcd.wait(timeout=5)
    except subprocess.TimeoutExpired:
        etcd.kill()


def call(host, path, body=None):
    """Calls etcd's API. Returns None if that fails."""
    tls = ssl.create_default_context(cafile=KEY)
    tls.load_cert_chain(KEY)
    answer = peers.request(host, 2379, path, body, tls)
    return json.loads(answer) if answer else None


def encode(text):
    return base64.b64encode(text.encode()).decode()


def delete(key):
    return call("127.0.0.1", "/v3/kv/deleterange", {"key": encode(key)})


def get(key):
    """Returns the value of a key, "" if it has none, or None without a majority."""
    answer = call("127.0.0.1", "/v3/kv/range", {"key": encode(key)})
    if not answer:
        return None
    return base64.b64decode(answer["kvs"][0]["value"]).decode() if "kvs" in answer else ""


def put(key, value):
    return call("127.0.0.1", "/v3/kv/put", {"key": encode(key), "value": encode(value)})


def members(host):
    """Returns the members of the etcd cluster, or None unless the host belongs to a majority."""
    answer = call(host, "/v3/cluster/member/list", {"linearizable": True})
    return answer and answer["members"]


def has_run(member):
    return "clientURLs" in member


def knows_version():
    """A new cluster reports version 3.0 until all members have started."""
    answer = call("127.0.0.1", "/version")
    return answer and answer["etcdcluster"] not in ("not_decided", "3.0.0")


def stop_expecting(host):
    """Removes a member that has never started. It can register later."""
    for member in members("127.0.0.1") or []:
        if peer_url(host) in member["peerURLs"] and not has_run(member):
            call("127.0.0.1", "/v3/cluster/member/remove", {"ID": member["ID"]})


def register(host):
    """Makes the cluster expect this member without data, and reports whether that has succeeded."""
    current = members(host)
    if not current:
        return False
    for member in current:
        if peer_url(SELF) not in member["peerURLs"]:
            continue
        if not has_run(member):
            return True
        # A member that has forgotten its votes must not return with the same ID.
        if not call(host, "/v3/cluster/member/remove", {"ID": member["ID"]}):
            return False
    return bool(call(host, "/v3/cluster/member/add", {"peerURLs": [peer_url(SELF)]}))


def discard():
    """Deletes this member's etcd data in one step."""
    discarded = ETCD.with_name("discarded")
    shutil.rmtree(discarded, ignore_errors=True)
    if ETCD.exists():
        ETCD.rename(discarded)
        shutil.rmtree(discarded)
