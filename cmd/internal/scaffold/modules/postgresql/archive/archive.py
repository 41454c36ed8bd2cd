"""Reads the archive of a database.

Each history of the data has its own pgBackRest stanza, so no two servers write the same WAL. A restore begins a new
history, and a failover does not. A stanza is named START-LINEAGE, and holds the writes until the next one starts.
"""

import datetime
import html
import json
import re
import subprocess

import region

DAY = 24 * 60 * 60
REPLAY_ID = "replay-id"  # a file in the data directory, which distinguishes the data from its source


class Failure(Exception):
    """An error whose message is meant for the user."""


def run(*command):
    result = subprocess.run(command, capture_output=True, text=True)
    if result.returncode != 0:
        raise Failure(f"{command[0]} has failed: {cause_in(result.stderr + result.stdout)}")
    return result.stdout.strip()


def cause_in(output):
    """Returns the error in a program's output. pgBackRest prints the message of an S3 service after all headers."""
    if refusal := re.search(r"<Code>(\w+)</Code>\s*<Message>([^<]+)</Message>", output):
        cause = f"{html.unescape(refusal[2])} ({refusal[1]})."
    else:
        cause = output[max(0, output.find("ERROR")):]
    return " ".join(cause.split())[:250]


def query(sql):
    return run("psql", "-XAtqc", sql, "-U", "postgres", "postgres")


def entries(path):
    listing = json.loads(run("pgbackrest", "repo-ls", "--output=json", path))
    listing.pop(".", None)
    return listing


def stanzas():
    """Returns the names of all stanzas, the oldest first."""
    region.configure()  # the archiver, the check and the replay all begin here
    return sorted(name for name in entries("backup") if re.fullmatch(r"\d{10}-\w+", name))


def start_of(stanza):
    return int(stanza.split("-")[0])


def describe(stanza):
    info = json.loads(run("pgbackrest", "info", "--output=json", f"--stanza={stanza}"))[0]
    for repository in info["repo"]:
        if repository["status"]["code"] == 99:
            raise Failure(f"The archive is unreadable: {cause_in(repository['status']['message'])}")
    return info


def last_segment(info):
    """Returns the name of the newest WAL segment in a stanza, or ""."""
    return max((part["max"] or "" for part in info["archive"]), default="")


def end_of(backup):
    """Returns a time at which a backup was complete. pgBackRest rounds it down."""
    return backup["timestamp"]["stop"] + 1


def show(seconds):
    return datetime.datetime.fromtimestamp(seconds, datetime.UTC).strftime("%Y-%m-%d %H:%M:%S UTC")
