import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { quoted, buildInvocation } from '../../../adapters/shell/invocation.js';
import { openShell } from '../../../adapters/shell/shell.js';

const odd = ['', ' ', "it's", '"', '$HOME', '`id`', '\\', 'a\nb', '*', '; exit 3', '-n', 'ü€😀', "'\\''"];
const options = { timeoutMs: 10_000, signal: new AbortController().signal };

test('R-HOST-1: passes arguments unchanged through ssh and the login shell', () => {
  const { program, args } = buildInvocation({ kind: 'ssh', destination: 'db-1' }, [
    'printf',
    '%s\\0',
    ...odd,
  ]);
  expect(program).toBe('ssh');
  expect(args.at(-2)).toBe('db-1');
  // Run the command line as sshd would.
  const said = execFileSync('/bin/sh', ['-c', args.at(-1) ?? '']).toString();
  expect(said.split('\0').slice(0, -1)).toEqual(odd);
});

test('appends the remote command to a custom transport command', () => {
  const at = { kind: 'command' as const, command: ['docker', 'exec', '-i', 'db-1'] };
  const { program, args } = buildInvocation(at, ['/bin/sh', '-c', 'true']);
  expect([program, ...args]).toEqual(['docker', 'exec', '-i', 'db-1', '/bin/sh', '-c', 'true']);
});

test('a persistent shell runs scripts in sequence regardless of output and exit code', async () => {
  const shell = openShell(buildInvocation({ kind: 'local' }, ['/bin/sh']));
  try {
    const told = await shell.run('printf "%s\\0" "$@"', odd, options);
    expect(told.stdout.toString().split('\0').slice(0, -1)).toEqual(odd);
    const bytes = await shell.run('head -c 300000 /dev/zero; echo oops >&2; exit 7', [], options);
    expect(bytes).toMatchObject({ code: 7, stderr: 'oops' });
    expect(bytes.stdout).toHaveLength(300_000);
    // A script cannot affect the next script's state or consume the shell's stdin.
    await shell.run('left=behind; cat; cd /', [], options);
    const next = await shell.run('echo "$left $#"', [], options);
    expect(next.stdout.toString()).toBe(' 0\n');
  } finally {
    shell.end();
  }
});

test('excludes login banners from the output', async () => {
  const greeting = 'echo Welcome; echo "Authorized use only." >&2; exec /bin/sh';
  const shell = openShell(buildInvocation({ kind: 'local' }, ['/bin/sh', '-c', greeting]));
  try {
    const told = await shell.run('printf content; echo oops >&2', [], options);
    expect([told.stdout.toString(), told.stderr]).toEqual(['content', 'oops']);
  } finally {
    shell.end();
  }
  // Output on stdout and stderr can arrive out of order.
  const late = 'echo Welcome; /bin/sh | { read -r first; echo "$first"; sleep 0.3; cat; }';
  const slow = openShell(buildInvocation({ kind: 'local' }, ['/bin/sh', '-c', late]));
  try {
    expect((await slow.run('printf content', [], options)).stdout.toString()).toBe('content');
  } finally {
    slow.end();
  }
});

test('reports a closed connection with its stderr, and a timeout', async () => {
  const dying = openShell(
    buildInvocation({ kind: 'local' }, ['/bin/sh', '-c', 'echo "host key changed" >&2; exit 255']),
  );
  await expect(dying.run('true', [], options)).rejects.toThrow(/host key changed.*code 255/s);
  const slow = openShell(buildInvocation({ kind: 'local' }, ['/bin/sh']));
  await expect(slow.run('sleep 60', [], { ...options, timeoutMs: 50 })).rejects.toThrow(
    /timed out after 50 ms/,
  );
  expect(slow.ended).toBe(true);
});

test('canceling a script keeps the connection open', async () => {
  const shell = openShell(buildInvocation({ kind: 'local' }, ['/bin/sh']));
  try {
    const leaves = new AbortController();
    const left = shell.run('sleep 0.1; echo late', [], { ...options, signal: leaves.signal });
    leaves.abort(new Error('it took too long'));
    await expect(left).rejects.toThrow('it took too long');
    await shell.free;
    expect((await shell.run('echo next', [], options)).stdout.toString()).toBe('next\n');
  } finally {
    shell.end();
  }
});

test('quotes text as a single shell word', () => {
  expect(quoted("it's")).toBe(`'it'\\''s'`);
});
