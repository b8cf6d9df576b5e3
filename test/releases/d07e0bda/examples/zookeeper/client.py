"""A minimal ZooKeeper client that stays on one server and never retries. TLS and SASL are not supported."""

import itertools
import socket
import struct

CREATE, DELETE, GET_DATA, SET_DATA, GET_CHILDREN, CREATE_CONTAINER, CLOSE = 1, 2, 4, 5, 8, 19, -11
BATCH = 200
NO_NODE, NODE_EXISTS = -101, -110
ANY_VERSION, NO_WATCH = struct.pack(">i", -1), b"\0"


def connect(address, timeout):
    host, port = address.rsplit(":", 1)
    return socket.create_connection((host.strip("[]"), int(port)), timeout)


def srvr(address, timeout):
    """Returns the fields of `srvr`, the only four-letter command that is enabled by default."""
    with connect(address, timeout) as connection:
        connection.sendall(b"srvr")
        text = connection.makefile().read()
    fields = dict(line.split(": ", 1) for line in text.splitlines() if ": " in line)
    if "Mode" not in fields:
        raise OSError(text.strip() or "the server closed the connection")
    return fields


def pack(text):
    data = text.encode()
    return struct.pack(">i", len(data)) + data


def unpack(data, offset=0):
    """Returns a length-prefixed string and the offset after it."""
    end = offset + 4 + max(0, struct.unpack_from(">i", data, offset)[0])
    return data[offset + 4 : end].decode(), end


class Session:
    def __init__(self, address, timeout):
        self.socket = connect(address, timeout)
        self.input = self.socket.makefile("rb")
        self.xids = itertools.count(1)
        # The protocol version, last seen zxid, session timeout, session ID, password and read-only flag.
        self.send([struct.pack(">iqiqi16s?", 0, 0, 30000, 0, 16, b"", False)])
        # The first byte of a session ID is the `myid` of the server that created the session.
        self.server_id = self.reply()[8]

    def send(self, messages):
        self.socket.sendall(b"".join(struct.pack(">i", len(message)) + message for message in messages))

    def reply(self):
        return self.receive(struct.unpack(">i", self.receive(4))[0])

    def receive(self, size):
        data = self.input.read(size)
        if len(data) < size:
            raise OSError("the server closed the connection")
        return data

    def call_each(self, operation, bodies, tolerate=()):
        """Pipelines requests. Returns the body of each reply, or None for an error that is listed in `tolerate`."""
        results = []
        for start in range(0, len(bodies), BATCH):
            batch = bodies[start : start + BATCH]
            self.send([struct.pack(">ii", next(self.xids), operation) + body for body in batch])
            for _ in batch:
                reply = self.reply()
                error = struct.unpack_from(">i", reply, 12)[0]
                if error != 0 and error not in tolerate:
                    raise OSError(f"operation {operation} failed with ZooKeeper error {error}")
                results.append(None if error else reply[16:])
        return results

    def call(self, operation, body=b"", tolerate=()):
        return self.call_each(operation, [body], tolerate)[0]

    def create(self, path, value="", container=False):
        """Returns False if the znode exists or its parent does not."""
        open_acl = struct.pack(">ii", 1, 31) + pack("world") + pack("anyone")
        body = pack(path) + pack(value) + open_acl + struct.pack(">i", 4 if container else 0)
        return self.call(CREATE_CONTAINER if container else CREATE, body, (NO_NODE, NODE_EXISTS)) is not None

    def set(self, path, value):
        """Returns False if the znode does not exist."""
        return self.call(SET_DATA, pack(path) + pack(value) + ANY_VERSION, (NO_NODE,)) is not None

    def get(self, paths):
        replies = self.call_each(GET_DATA, [pack(path) + NO_WATCH for path in paths], (NO_NODE,))
        return [None if reply is None else unpack(reply)[0] for reply in replies]

    def children(self, path):
        reply = self.call(GET_CHILDREN, pack(path) + NO_WATCH, (NO_NODE,)) or b""
        names, offset = [], 4
        while offset < len(reply):
            name, offset = unpack(reply, offset)
            names.append(name)
        return names

    def delete(self, paths):
        self.call_each(DELETE, [pack(path) + ANY_VERSION for path in paths], (NO_NODE,))

    def close(self):
        self.call(CLOSE)
        self.socket.close()
