"""Joins or founds the etcd cluster, and then runs etcd and Patroni. If either one ends, the container restarts.

etcd only coordinates the members, so its data can be replaced. No code here chooses a primary.
"""

import functools
import os
import signal
import sys
import time

import consensus
import database
import peers
import probes

CHECK_PERIOD = 5  # seconds
DIVERGED = ("This member has other data than the rest. To give up that of a member: berth backup restore VOLUME --empty. "
            "To keep only the first member's, set members = 1.")


@functools.lru_cache(maxsize=1)
def log(message):
    """Prints a message unless it repeats the previous one."""
    print(message)


def may_create_database(own, others):
    awaits_upgrade = os.path.exists("/former/pgdata/global/pg_control")
    if awaits_upgrade or not own.empty or not peers.all_empty(others):
        return False
    candidates = [state.host for state in [own, *others] if not state.must_copy]
    return own.host == min(candidates, default=None)


def may_found_cluster(own, others):
    if not own.has_data:
        return False
    if own.key:
        return peers.all_empty(others)
    # The data is new or was loaded from a dump, so it does not have to wait for a third machine.
    return bool(others) and all(state.empty for state in others)


def has_been_left():
    """Reports whether the first member has continued without this one, whose data is then outdated."""
    return any(state.has_data and state.key != peers.own_state().key for state in peers.other_states([peers.MEMBERS[0]]))


def join():
    """Returns the initial cluster state with which etcd can start, or None if the member has to wait."""
    if peers.own_state().has_etcd:
        if has_been_left():
            sys.exit(DIVERGED)
        return "existing"
    consensus.discard()  # what an interrupted start has left
    others = peers.other_states()
    if may_create_database(peers.own_state(), others):
        log("No member has data. Creating the database.")
        database.shell("create_database")
    if may_found_cluster(peers.own_state(), others):
        log("Only this member has data. Founding an etcd cluster.")
        peers.save_key(peers.generate_key())
        return "new"

    voters = [state for state in others if state.has_etcd]
    if not voters:
        log(f"Waiting for an etcd cluster under the name {peers.SELF}. {len(others)} of the other members answer.")
        return None
    if probes.Handler.alone:
        sys.exit(DIVERGED)
    peers.save_key(voters[0].key)
    if not any(state.formed for state in voters):
        return "new"
    log("Joining the etcd cluster, which needs both other members.")
    return "existing" if consensus.register(voters[0].host) else None


def prepare_etcd():
    """Reports whether Patroni can start."""
    if not database.publish_settings(probes.Handler.alone):
        return False
    peers.FORMED.touch()
    peers.sync(peers.ETCD)

    # Patroni chooses its API once, by etcd's version. A missing third machine must not keep that unknown.
    if consensus.knows_version():
        return True
    for host in peers.OTHERS:
        if not peers.request(host, peers.PORT, "/"):
            consensus.stop_expecting(host)
    return False


def check_etcd(etcd):
    """Ends the container if etcd has ended. Damaged or outdated data is discarded if the others can replace it."""
    if etcd.poll() is None:
        return
    was_killed = etcd.returncode < 0
    if not was_killed and all(consensus.members(host) for host in peers.OTHERS):
        consensus.discard()
    sys.exit(f"etcd has ended with code {etcd.returncode}.")


def check_majority(etcd):
    """Ends the container and discards etcd's data if its cluster can never have a majority again."""
    if peers.own_state().formed and peers.all_empty(peers.other_states()):
        etcd.kill()
        etcd.wait()
        consensus.discard()
        sys.exit("Both other members have lost their data. Restarting with a new etcd cluster.")


def supervise(etcd, patroni):
    previous_segment = None
    while patroni.poll() is None:
        time.sleep(CHECK_PERIOD)
        check_etcd(etcd)
        if database.is_working(status := database.status("/health")):
            database.note_role(status)
            previous_segment = None
            continue
        check_majority(etcd)
        segment = database.needed_segment()
        is_stuck = segment is not None and segment == previous_segment
        if is_stuck and database.primary_lacks(segment):
            log(f"The primary no longer has the WAL segment {segment}. Taking a new copy.")
            database.copy_again()
        previous_segment = segment
    sys.exit(f"Patroni has ended with code {patroni.returncode}.")


def serve_alone():
    """Serves the data of a single server or of a restore at once, while the other members start and copy it."""
    if not all(state.empty for state in peers.other_states()) or database.accepts_connections(os.environ["PRIMARY"]):
        sys.exit(DIVERGED)
    database.start_alone()
    probes.Handler.alone = True


def main():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    peers.serve(peers.PORT, peers.StateHandler)
    peers.serve(probes.PORT, probes.Handler)
    if peers.own_state().alone:
        serve_alone()
    else:
        database.check_inputs()

    etcd = patroni = None
    try:
        while not (cluster_state := join()):
            time.sleep(0.5)
        etcd = consensus.start(cluster_state)
        while not prepare_etcd():
            log("Waiting for a majority of etcd.")
            check_etcd(etcd)
            check_majority(etcd)
            time.sleep(0.5)
        patroni = database.start()
        supervise(etcd, patroni)
    finally:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        if patroni:
            database.stop(patroni)
        elif probes.Handler.alone:
            database.shell("stop_server")
        if etcd:
            consensus.stop(etcd)


if __name__ == "__main__":
    main()
