import { tracingChannel } from 'node:diagnostics_channel';
import { setMaxListeners } from 'node:events';
import type { EffectContext } from '../core/index.js';
import { program } from './load-script.js';
import { quoted, reach } from './reach.js';
import type { Reach } from './settings.js';
import { type Answer, ConnectionLost, openShell, type Shell } from './shell.js';

/** Runs a script of a POSIX shell on a machine; `$1`, `$2` ... are `args`. @throws Error when there was no answer */
export type RunScript = (
  script: string,
  args: readonly string[],
  ctx: Pick<EffectContext, 'signal'>,
  timeoutMs?: number,
) => Promise<Answer>;

/** Scripts on one machine. Connections are kept between calls; each runs one script at a time. */
export interface Scripts {
  /** As this user. Whoever logs in and is neither root nor that user needs the right to be it, by sudo. */
  as(user: string): RunScript;
  /** As the user who logs in. `as_root` and `as_owner` run one command with the rights of root, and of `owner`. */
  asLogin(owner?: string): RunScript;
}

/** Whoever traces a worker learns of each script there: https://nodejs.org/api/diagnostics_channel.html#class-tracingchannel */
export const scriptChannel = 'rollgate.script';
export interface ScriptRun {
  readonly at: Reach;
  readonly script: string;
  readonly args: readonly string[];
}
const traced = tracingChannel<unknown, ScriptRun>(scriptChannel);

const answerMs = 20_000;
/** An unused connection is ended after this time, ms. */
const idleMs = 60_000;
/** sshd lets ten sessions share a connection, and drops some of more than ten that log in at once: https://man.openbsd.org/sshd_config */
const mostShells = 5;

const become = program(import.meta.url, './become.sh');
const environment = program(import.meta.url, './environment.sh');
const rights = program(import.meta.url, './rights.sh');

interface Kept {
  readonly who: string;
  readonly shell: Shell;
  readonly timer: NodeJS.Timeout;
}

/** The connections to one machine. */
interface Place {
  busy: number;
  idle: readonly Kept[];
  readonly waiting: (() => void)[];
}

const turn = ({ waiting }: Place, signal: AbortSignal): Promise<void> =>
  new Promise((resolve, reject) => {
    setMaxListeners(0, signal);
    const go = (): void => {
      signal.removeEventListener('abort', leave);
      resolve();
    };
    const leave = (): void => {
      waiting.splice(waiting.indexOf(go), 1);
      reject(signal.reason as Error);
    };
    signal.addEventListener('abort', leave, { once: true });
    waiting.push(go);
  });

export function createScripts(): (at: Reach) => Scripts {
  const places = new Map<string, Place>();

  const drop = (place: Place, kept: Kept): void => {
    clearTimeout(kept.timer);
    place.idle = place.idle.filter((other) => other !== kept);
  };
  const take = async (place: Place, who: string, open: () => Shell, signal: AbortSignal): Promise<Shell> => {
    while (place.busy >= mostShells) await turn(place, signal);
    for (const kept of place.idle.filter(({ shell }) => shell.ended)) drop(place, kept);
    const [oldest] = place.idle;
    const own = place.idle.findLast((kept) => kept.who === who);
    if (own) drop(place, own);
    else if (oldest && place.busy + place.idle.length >= mostShells) {
      drop(place, oldest);
      oldest.shell.end();
    }
    const shell = own?.shell ?? open();
    // Only now: one that could not even be opened is never given back.
    place.busy++;
    return shell;
  };
  const keep = (place: Place, who: string, shell: Shell): void => {
    place.busy--;
    if (!shell.ended) {
      const timer = setTimeout(() => shell.end(), idleMs);
      timer.unref();
      place.idle = [...place.idle, { who, shell, timer }];
    }
    place.waiting.shift()?.();
  };

  return (at) => {
    const machine = JSON.stringify(at);
    const place = places.get(machine) ?? { busy: 0, idle: [], waiting: [] };
    places.set(machine, place);
    const run =
      (who: string, argv: readonly [string, ...string[]], prelude: string): RunScript =>
      async (script, args, { signal }, timeoutMs = answerMs) => {
        signal.throwIfAborted();
        const shell = await take(place, who, () => openShell(reach(at, argv)), signal);
        try {
          const ask = (): Promise<Answer> => shell.run(`${prelude}\n${script}`, args, { timeoutMs, signal });
          return await traced.tracePromise(ask, { at, script, args });
        } catch (error) {
          throw at.kind === 'ssh' && error instanceof ConnectionLost
            ? withLine(error, at.destination)
            : error;
        } finally {
          void shell.free.then(() => keep(place, who, shell));
        }
      };
    return {
      as: (user) => run(user, ['/bin/sh', '-c', become, 'rollgate', user], environment),
      asLogin: (owner = 'root') => run('', ['/bin/sh'], `owner=${quoted(owner)}\n${rights}`),
    };
  };
}

/** What ssh refuses before anything runs, with what one types about it as the user of the workers. */
function withLine(lost: ConnectionLost, destination: string): ConnectionLost {
  const lines: readonly (readonly [RegExp, string])[] = [
    [
      /Host key verification failed/,
      `to verify and accept the host key, run as the worker's user: ssh ${destination} true`,
    ],
    [
      /Permission denied \(/,
      `to authorize the worker's SSH key, run as the worker's user: ssh-copy-id ${destination}`,
    ],
  ];
  const line = lines.find(([refusal]) => refusal.test(lost.message))?.[1];
  return line === undefined ? lost : new ConnectionLost(`${lost.message}; ${line}`, { cause: lost });
}
