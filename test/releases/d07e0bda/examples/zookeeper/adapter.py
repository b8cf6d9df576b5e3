"""A rollgate adapter for Apache ZooKeeper. See docs/examples/zookeeper/README.md.

ZooKeeper cannot transfer leadership, which `describe` declares under `lacks`. The adapter uses only the client
port, so it needs neither dynamic reconfiguration, the AdminServer nor additional four-letter commands.
"""

import hashlib
import json
import queue
import re
import sys
import threading
from urllib.parse import quote, unquote

from client import Session, srvr

# Each test key is a child of this container znode, which ZooKeeper removes once it is empty.
ROOT = "/rollgate"

DESCRIPTION = {
    "protocol": 1,
    "system": "zookeeper",
    "verbs": ["observe", "write", "read", "erase", "session"],
    "acknowledges": "quorum",
    "lacks": ["leadership-transfer"],
    "releases": {"series": 2},
}


def timeout_of(request):
    return request["withinMs"] / 1000 * 0.8


def epoch_of(status):
    return int(status["Zxid"], 16) >> 32


def find_leader(request, epoch):
    """Returns the only leader of an epoch, because a follower does not name its leader on the client port."""
    results = queue.Queue()

    def query(node):
        try:
            status = srvr(node["address"], timeout_of(request) / 2)
            results.put(node["id"] if status["Mode"] == "leader" and epoch_of(status) == epoch else None)
        except OSError:
            results.put(None)  # The observation of that node reports the error.

    others = [node for node in request["cluster"]["nodes"] if node["id"] != request["node"]["id"]]
    # Query concurrently, so that a frozen server does not delay the response.
    for node in others:
        threading.Thread(target=query, args=(node,), daemon=True).start()
    return next(filter(None, (results.get() for _ in others)), None)


def observe(session, request):
    node = request["node"]
    names = {int(myid): name for name, myid in request["parameters"].get("myid", {}).items()}
    if names.get(session.server_id) != node["id"]:
        raise ValueError(f"the server has myid {session.server_id}, but settings.parameters.myid does not list that value for {node['id']}")
    # Opening the session committed a transaction. The server therefore has a quorum, and its zxid is in the
    # current epoch even if no client has written since the last election.
    status = srvr(node["address"], timeout_of(request))
    config = session.get(["/zookeeper/config"])[0] or ""
    servers = sorted(re.findall(r"^server\.(\d+)=(.*):(participant|observer)", config, re.MULTILINE))
    if not servers or re.search(r"^group\.", config, re.MULTILINE):
        raise ValueError("standalone servers and hierarchical quorums are not supported")
    state = {
        # ZooKeeper has no cluster ID, but two ensembles cannot share their quorum addresses.
        "cluster": hashlib.sha256(json.dumps(servers).encode()).hexdigest()[:12],
        "version": re.match(r"[\d.]*\d", status["Zookeeper version"]).group(),
        "role": "primary" if status["Mode"] == "leader" else "replica",
        "serving": True,
        "epoch": epoch_of(status),
        "applied": int(status["Zxid"], 16),
        "voters": [names.get(int(myid), f"server.{myid}") for myid, _, kind in servers if kind == "participant"],
    }
    leader = state["role"] == "replica" and find_leader(request, state["epoch"])
    return {**state, "follows": leader} if leader else state


def path_of(key):
    return f"{ROOT}/{quote(key, safe='')}"


def keys_of(session, prefix):
    return [key for key in map(unquote, session.children(ROOT)) if key.startswith(prefix)]


def write(session, request):
    for key, value in request["entries"]:
        # Both calls return False only if they had no effect, so no write is applied twice.
        while not (session.create(path_of(key), value) or session.set(path_of(key), value)):
            session.create(ROOT, container=True)
    return {"acknowledged": True}


def catch_up(session):
    """Waits for all committed writes. Unlike `sync`, a write needs a quorum, even if the znode does not exist."""
    session.set(path_of("rollgate/barrier"), "")


def read(session, request):
    if not request["stale"]:
        catch_up(session)
    keys = keys_of(session, request["prefix"])
    entries = zip(keys, session.get([path_of(key) for key in keys]))
    return {"entries": [entry for entry in entries if entry[1] is not None]}


def erase(session, request):
    catch_up(session)
    session.delete([path_of(key) for key in keys_of(session, request["prefix"])])
    return {}


VERBS = {"observe": observe, "write": write, "read": read, "erase": erase}
sessions = {}


def handle(request):
    if request["verb"] == "describe":
        return DESCRIPTION
    address = request["node"]["address"]
    try:
        session = sessions.pop(address, None) or Session(address, timeout_of(request))
    except OSError as error:
        # The request has not been sent, so a write cannot take effect.
        return {"refused" if request["verb"] == "write" else "unknown": f"could not open a session on {address}: {error}"}
    try:
        session.socket.settimeout(timeout_of(request))
        response = VERBS[request["verb"]](session, request)
    except (OSError, ValueError) as error:
        return {"unknown": f"{address}: {error}"}
    sessions[address] = session
    return response


if __name__ == "__main__":
    # A single request is one line, so this loop also implements `session`.
    for line in sys.stdin:
        print(json.dumps(handle(json.loads(line))), flush=True)
    for remaining in sessions.values():
        try:
            remaining.close()
        except OSError as failure:
            print(f"the session was not closed and will expire: {failure}", file=sys.stderr)
