"""The volume's replay command. It restores a backup from the archive, and applies the WAL up to a time."""

import datetime
import os
import re
import signal
import subprocess
import sys
import time
import uuid
from pathlib import Path

import archive
from archive import Failure, show

DATA = Path(os.environ["PGDATA"])
LOG = Path("/tmp/replay.log")
LAG = 90  # seconds until a working source has archived a commit after some time


def choose_backup(target):
    """Returns a stanza and one of its backups. An older stanza is no substitute, because it has other data."""
    stanzas = archive.stanzas()
    if not stanzas:
        raise Failure(f"The bucket has no archive at {os.environ['PGBACKREST_REPO1_PATH']}.")
    stanza = max((name for name in stanzas if archive.start_of(name) <= target), default=stanzas[0])
    backups = archive.describe(stanza)["backup"]
    began = f"The database was created, restored or first archived at {show(archive.start_of(stanza))}."
    if not backups:
        raise Failure(f"{began} The archive has no complete backup since then. Choose an earlier time with --at.")
    usable = [backup for backup in backups if archive.end_of(backup) <= target]
    if not usable:
        raise Failure(f"{began} Choose {show(archive.end_of(backups[0]))} or later.")
    return stanza, usable[-1]


def recover(target):
    """Applies the WAL up to a time or None, and returns the time of the last commit, or 0."""
    settings = {
        "listen_addresses": "",
        "unix_socket_directories": os.environ["PGHOST"],
        "logging_collector": "off",
        "hot_standby": "off",
        "archive_mode": "off",
        "max_worker_processes": 0,  # no subscription or scheduled job may act for the source
        "restore_command": f"sh /module/fetch.sh %f %p {int(target.timestamp()) + LAG if target else 0}",
        "recovery_target_time": target or "",
        "recovery_target_action": "promote",
    }
    (DATA / "recovery.signal").touch()
    with LOG.open("w") as log:
        server = subprocess.Popen(["postgres", *(f"--{name}={value}" for name, value in settings.items())], stdout=log, stderr=log)
    while subprocess.call(["pg_isready", "-q"]) != 0:
        if server.poll() is not None:
            raise Failure(cause_in_log())
        time.sleep(0.5)
    last_commit = archive.query("SELECT extract(epoch FROM pg_last_xact_replay_timestamp())")
    server.send_signal(signal.SIGINT)
    if server.wait() != 0:
        raise Failure(cause_in_log())
    return float(last_commit or 0)


def cause_in_log():
    messages = re.findall(r"(?:FATAL|PANIC|ERROR): .*|last completed transaction .*", LOG.read_text(errors="replace"))
    causes = [message[:150] for message in messages if "the database system is" not in message]
    if any("recovery ended before" in cause for cause in causes):
        last = "".join(f" Its {cause}." for cause in causes if cause.startswith("last completed"))
        return f"The archive has a gap at that time, because the database was down or could not reach the bucket.{last}"
    return "PostgreSQL has stopped: " + "; ".join(causes[-2:])


def main():
    os.umask(0o077)
    database = re.sub(r"-\d+(-v\d+)$", r"\1", os.environ["BERTH_REPLAY_SOURCE"])  # all members share one archive
    os.environ["PGBACKREST_REPO1_PATH"] = f"{os.environ['ARCHIVE_ROOT']}/{database}"
    to = os.environ["BERTH_REPLAY_TO"]
    target = None if to == "latest" else datetime.datetime.fromisoformat(to)

    os.environ["PGBACKREST_STANZA"], backup = choose_backup(target.timestamp() if target else float("inf"))
    archive.run("pgbackrest", "restore", "--type=none", f"--set={backup['label']}")
    archive.run("sh", "-c", ". /module/common.sh; forget_replication; use_parameters")
    reached = max(recover(target), archive.end_of(backup))

    expected = datetime.datetime.fromisoformat(os.environ["BERTH_REPLAY_BACKUP_TIME"]).timestamp()
    if not target and reached < expected - LAG:
        raise Failure(f"The archive ends at {show(reached)}, but should reach {show(expected)}. A dump may have newer data.")
    (DATA / archive.REPLAY_ID).write_text(str(uuid.uuid4()))


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(str(failure))
