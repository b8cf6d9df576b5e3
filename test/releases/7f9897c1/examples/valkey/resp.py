"""What adapters for Valkey and Redis share: a connection, and the loop that answers rollgate.
Python 3.9 or later, standard library only. Each look at a node starts a process, so little is imported.

From the environment (`settings.secrets`): VALKEY_PASSWORD, and VALKEY_USER where it is not `default`.
From `settings.parameters`: `user`, and `tls: {ca, cert, key}` (paths, each optional; `tls: {}` trusts the system's CAs).
"""
import json, os, select, socket, sys, time

_question = {'parameters': {}}
_deadline = time.monotonic() + 60
_connections = {}


class Refused(Exception):
    """Nothing was changed, for sure."""


class ServerError(Exception):
    """The server has answered a command with an error."""

    @property
    def code(self):
        return str(self).partition(' ')[0]


class unchanged:
    """`with unchanged():` around what comes before the first change: whatever fails in it is a refusal."""

    def __enter__(self):
        pass

    def __exit__(self, kind, error, trace):
        if isinstance(error, (OSError, ServerError)):
            raise Refused(str(error)) from error


def left():
    """Seconds until the answer is due."""
    if (rest := _deadline - time.monotonic()) <= 0:
        raise TimeoutError('no answer in time')
    return rest


class Connection:
    """To one node. Answers are str, int, None or lists of these."""

    def __init__(self, address, within=None):
        self.address = address
        host, port = address.rsplit(':', 1)
        host = host.strip('[]')
        parameters = _question['parameters']
        # As bytes, because for a str the codec of international names is loaded.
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
        """One command. Raises ServerError for an error of the server, OSError where no answer came."""
        return self.pipeline([command], within=within)[0]

    def pipeline(self, commands, errors=False, within=None):
        """Send all, then read all answers. With `errors` a ServerError is an answer like the others; without,
        the first one is raised. `within`: seconds that each wait may take, where that is less than what is left."""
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
            self.close()  # a late answer would be taken for that of the next command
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
            raise ConnectionError(f'this is not the protocol of Valkey: {line[:40]!r}')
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
    """The connection to a node; a session keeps it. Raises OSError or ServerError before any command was sent."""
    kept = _connections.get(address)
    # Nothing is asked, so all that it can have to say is that the node has closed it.
    if kept and select.select([kept.socket], [], [], 0)[0]:
        kept.close()
    if address not in _connections:
        try:
            _connections[address] = Connection(address, within)
        except OSError as error:
            raise ConnectionError(f'no connection to {address}: {error}') from error
    return _connections[address]


def fields(text):
    """The lines `name:value` of INFO and CLUSTER INFO."""
    return dict(line.split(':', 1) for line in text.splitlines() if ':' in line and line[0] != '#')


def _answer(verbs, question):
    global _question, _deadline
    # A little before rollgate's own limit: the reason says more than silence.
    _question, _deadline = question, time.monotonic() + question['withinMs'] / 1000 * 0.9
    if question['verb'] not in verbs:
        return {'refused': f'this adapter has no verb {question["verb"]}'}
    try:
        return verbs[question['verb']](question)
    except Refused as error:
        return {'refused': str(error)[:2000]}
    except Exception as error:  # not known: say why, and claim nothing
        return {'unknown': f'{type(error).__name__}: {error}'[:2000]}


def serve(verbs):
    """Answer one question, or with the last argument `session` a line for a line until the input ends.
    `verbs`: name → function of the question, which returns the answer or raises."""
    if sys.argv[-1] == 'session':
        for line in sys.stdin:
            print(json.dumps(_answer(verbs, json.loads(line))), flush=True)
        return
    answer = _answer(verbs, json.load(sys.stdin))
    if 'unknown' in answer:
        sys.exit(answer['unknown'])
    print(json.dumps(answer))
