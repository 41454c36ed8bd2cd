"""Runs Patroni, and repairs a replica that it leaves behind."""

import json
import os
import re
import shutil
import string
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import psutil
import yaml

import consensus
import peers
from peers import DATA, KEY, OTHERS

FILES = Path(__file__).parent
CONFIG = Path(os.environ["PATRONICTL_CONFIG_FILE"])
NAME = os.environ["BERTH_POD"]


def create():
    subprocess.check_call(["sh", FILES / "create.sh"])


def publish_settings():
    """Reports whether etcd has the settings. They reach the running members at once, so a change is checked first."""
    key = "/service/postgresql/config"
    settings = yaml.safe_load((FILES / "settings.yml").read_text())
    published = consensus.get(key)
    if published is None:
        return False
    if published and json.loads(published) != settings:
        check_parameters(settings["postgresql"]["parameters"])
    return consensus.put(key, json.dumps(settings))


def check_parameters(parameters):
    """Ends the container, which reverts the release, unless PostgreSQL accepts the parameters for an empty database."""
    options = [f"--{name}={value}" for name, value in parameters.items()]
    with tempfile.TemporaryDirectory() as data:
        subprocess.check_call(["initdb", "-D", data, "--auth=trust", "--no-sync"], stdout=subprocess.DEVNULL)
        server = subprocess.run(["postgres", "--single", "-F", "-D", data, *options, "postgres"], input=b"", stdout=subprocess.DEVNULL)
        if server.returncode != 0:
            sys.exit("PostgreSQL refuses the parameters in files/settings.yml. The other members keep the previous ones.")


def start():
    template = string.Template((FILES / "patroni.yml").read_text())
    CONFIG.write_text(template.safe_substitute(
        name=NAME,
        address=os.environ["BERTH_POD_ADDRESS"],
        data=DATA,
        programs=Path(shutil.which("postgres")).resolve().parent,
        key=KEY,
        api_password=peers.derive("patroni"),
    ))
    # No server runs in a new container, but another process may have the ID in these files.
    for lock in (DATA / "postmaster.pid", Path("/tmp/.s.PGSQL.5432.lock")):
        lock.unlink(missing_ok=True)
    # Patroni would wait for an answer from this member's previous address.
    consensus.delete(f"/service/postgresql/members/{NAME}")
    return subprocess.Popen(["patroni", CONFIG])


def stop(patroni):
    was_primary = is_primary("127.0.0.1")
    if was_primary:
        query("CHECKPOINT")  # shortens the shutdown, during which clients wait
    patroni.terminate()
    patroni.wait()

    # The election is faster while this member's etcd runs and its address answers.
    deadline = time.monotonic() + 5
    while was_primary and not other_primary() and time.monotonic() < deadline:
        time.sleep(0.5)


def is_primary(host):
    return bool(peers.request(host, 8008, "/primary"))


def other_primary():
    return next(filter(is_primary, OTHERS), None)


def status(check):
    """Returns this member's status, which is empty unless one of Patroni's health checks passes."""
    return json.loads(peers.request("127.0.0.1", 8008, check) or "{}")


def is_working(member):
    """Reports whether the member with a status is the primary or streams from it."""
    return member.get("role") == "primary" or member.get("replication_state") == "streaming"


def query(sql, host="/tmp"):
    """Returns the result of a statement, which is empty after a failure."""
    server = f"host={host} connect_timeout=5 sslmode=verify-ca sslrootcert={KEY} sslcert={KEY} sslkey={KEY}"
    try:
        return subprocess.check_output(["psql", "-XAtc", sql, server], text=True, timeout=30).strip()
    except subprocess.SubprocessError:
        return ""


def needed_segment():
    """Returns the number of the WAL segment that recovery has reached, or None.

    It comes from the title of a process, because a server that lacks WAL may not accept connections.
    """
    for process in psutil.process_iter(["cmdline"]):
        title = " ".join(process.info["cmdline"] or [])
        if match := re.match(r"postgres: postgresql: startup +(?:recovering|waiting for) \w{8}(\w{16})", title):
            return match[1]
    return None


def primary_lacks(segment):
    primary = other_primary()
    if not primary:
        return False
    oldest = query("SELECT min(right(name, 16) COLLATE \"C\") FROM pg_ls_waldir() WHERE length(name) = 24", primary)
    return segment < oldest


def copy_again():
    subprocess.call(["patronictl", "reinit", "--force", "postgresql", NAME])
