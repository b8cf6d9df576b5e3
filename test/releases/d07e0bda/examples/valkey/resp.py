"""Shared code for the Valkey and Redis adapters: a RESP client and the rollgate request loop.
Requires Python 3.15 or later and no other packages. Imports are minimal because every `observe` call starts a new process.

Environment variables (`settings.secrets`): VALKEY_PASSWORD, and VALKEY_USER if the user is not `default`.
Parameters (`settings.parameters`): `user` and `tls: {ca, cert, key}`. Each TLS path is optional; `tls: {}` uses the system CAs.
"""
import json, os, select, socket, sys, time

_question = {'parameters': {}}
_deadline = time.monotonic() + 60
_connections = {}


class Refused(Exception):
    """The request is guaranteed to have no effect."""


class ServerError(Exception):
    """The server returned an error reply."""

    @property
    def code(self):
        return str(self).partition(' ')[0]


class unchanged:
    """Context manager for code that runs before the first change. Converts connection and server errors to Refused."""

    def __enter__(self):
        pass

    def __exit__(self, kind, error, trace):
        if isinstance(error, (OSError, ServerError)):
            raise Refused(str(error)) from error


def left():
    """Return the number of seconds until the request deadline."""
    if (rest := _deadline - time.monotonic()) <= 0:
        raise TimeoutError('the request timed out')
    return rest


class Connection:
    """A connection to one node. A reply is a str, an int, None, or a list of replies."""

    def __init__(self, address, within=None):
        self.address = address
        host, port = address.rsplit(':', 1)
        host = host.strip('[]')
        parameters = _question['parameters']
        # Pass the host as bytes to avoid loading the IDNA codec.
        self.socket = socket.create_connection((host.encode(), int(port)), min(left(), within or left()))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if (tls := parameters.get('tls')) is not None:
            import ssl

            context = ssl.create_default_context(cafile=tls.get('ca'))
            if 'cert' in tls:
                context.load_cert_chain(tls['cert'], tls.get('key'))
            self.socket = context.wrap_socket(self.socket, server_hostname=host)
        self.file = self.socket.makefile('rb')
        self.user = os.environ.get('VALKEY_USER') or parameters.get('user', 'default')
        if password := os.environ.get('VALKEY_PASSWORD'):
            self.call('AUTH', self.user, password, within=within)

    def call(self, *command, within=None):
        """Run one command. Raises ServerError for an error reply and OSError if there is no reply."""
        return self.pipeline([command], within=within)[0]

    def pipeline(self, commands, errors=False, within=None):
        """Send all commands, then read all replies. If `errors` is true, return each ServerError as a reply instead of
        raising the first one. `within` limits each wait, in seconds. The request deadline still applies."""
        parts = []
        for command in commands:
            parts.append(b'*%d\r\n' % len(command))
            for word in command:
                data = str(word).encode(errors='surrogateescape')
                parts.append(b'$%d\r\n%b\r\n' % (len(data), data))
        try:
            self.socket.settimeout(min(left(), within or left()))
            self.socket.sendall(b''.join(parts))
            answers = [self._answer() for _ in commands]
        except OSError as error:
            self.close()  # A late reply would be mistaken for the reply to the next command.
            raise ConnectionError(f'{self.address}, {commands[0][0]}: {error}') from error
        for answer in answers:
            if isinstance(answer, ServerError) and not errors:
                raise answer
        return answers

    def info(self, *sections, within=None):
        return fields(self.call('INFO', *sections, within=within))

    def _answer(self):
        line = self.file.readline()
        if not line.endswith(b'\r\n'):
            raise ConnectionError('the node closed the connection')
        kind, text = line[:1], line[1:-2].decode(errors='replace')
        if kind == b'+':
            return text
        if kind == b'-':
            return ServerError(f'{text} ({self.address})')
        if kind not in (b':', b'$', b'*') or not text.lstrip('-').isdigit():
            raise ConnectionError(f'invalid RESP reply: {line[:40]!r}')
        number = int(text)
        if kind == b':':
            return number
        if number < 0:
            return None
        if kind == b'*':
            return [self._answer() for _ in range(number)]
        data = self.file.read(number + 2)
        if len(data) < number + 2:
            raise ConnectionError('the node closed the connection')
        return data[:-2].decode(errors='surrogateescape')

    def close(self):
        if _connections.get(self.address) is self:
            del _connections[self.address]
        self.file.close()
        self.socket.close()


def connect(address, within=None):
    """Return a connection to a node, reused within a session. On OSError or ServerError, no command was sent."""
    kept = _connections.get(address)
    # No request is pending, so a readable socket means that the node closed the connection.
    if kept and select.select([kept.socket], [], [], 0)[0]:
        kept.close()
    if address not in _connections:
        try:
            _connections[address] = Connection(address, within)
        except OSError as error:
            raise ConnectionError(f'could not connect to {address}: {error}') from error
    return _connections[address]


def fields(text):
    """Parse the `name:value` lines of INFO or CLUSTER INFO output."""
    return dict(line.split(':', 1) for line in text.splitlines() if ':' in line and line[0] != '#')


def _answer(verbs, question):
    global _question, _deadline
    # Time out slightly before rollgate does, so that the adapter can report the reason.
    _question, _deadline = question, time.monotonic() + question['withinMs'] / 1000 * 0.9
    if question['verb'] not in verbs:
        return {'refused': f'this adapter does not implement the verb {question["verb"]}'}
    try:
        return verbs[question['verb']](question)
    except Refused as error:
        return {'refused': str(error)[:2000]}
    except Exception as error:  # The outcome is unknown.
        return {'unknown': f'{type(error).__name__}: {error}'[:2000]}


def serve(verbs):
    """Handle one request or, if the last argument is `session`, one request per line until end of input.
    `verbs` maps each verb to a function that takes the request and returns the response or raises an exception."""
    if sys.argv[-1] == 'session':
        for line in sys.stdin:
            print(json.dumps(_answer(verbs, json.loads(line))), flush=True)
        return
    answer = _answer(verbs, json.load(sys.stdin))
    if 'unknown' in answer:
        sys.exit(answer['unknown'])
    print(json.dumps(answer))
