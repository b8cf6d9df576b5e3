/** One `server` line of a backend, as HAProxy has it now. */
export interface Server {
  readonly backend: string;
  readonly name: string;
  /** The IP address that it leads to, and the port. */
  readonly address: string;
  readonly port: string;
  /** By an administrator; `drained` also where it is in maintenance. */
  readonly admin: 'ready' | 'drained';
  /** Drained, and without an address: DNS gives it that of any node. */
  readonly left: boolean;
  /** Whether it gets connections: by its checks, where it has any. */
  readonly up: boolean;
  /** For how long that has been so, s. */
  readonly since: number;
  /** Up, though its last check has failed: a few more, and it is down. */
  readonly falling: boolean;
  /** By checks or an agent of its own, or of the server that it tracks. */
  readonly checked: boolean;
  /** Whose health it has, as `backend/name`: its own, or that of the server that it tracks. */
  readonly health: string;
}

/** srv_op_state: 0 stopped, 1 starting (slowly: `slowstart`), 2 running, 3 stopping. */
const serving: ReadonlySet<string> = new Set(['1', '2']);
/**
 * srv_admin_state: its bits that keep new connections away, forced, inherited or for want of an address. 4 stays where the
 * configuration says `disabled`, and 64 where the name has changed, also by DNS: neither says anything of now.
 */
const keptAway = 0x01 | 0x02 | 0x08 | 0x10 | 0x20;
const [forcedDrain, withoutAddress] = [0x08, 0x20];
/** srv_check_state and srv_agent_state, their bit for "configured". */
const configured = 2;

/** What `serversIn` reads. The second one tells who tracks whom: https://docs.haproxy.org/2.6/management.html#9.1 */
export const askForServers: readonly string[] = ['show servers state', 'show stat -1 4 -1'];

/**
 * The answers to `askForServers`: https://docs.haproxy.org/2.6/management.html#9.3-show%20servers%20state
 * @throws Error when they are none
 */
export function serversIn(answer: string): readonly Server[] {
  const lines = answer.split('\n').map((line) => line.trim());
  const states = table(lines, '# be_id ', ' ');
  if (!states) throw new Error(answer.trim() || 'empty response');
  const stats = new Map(
    table(lines, '# pxname,', ',')?.map((field) => [`${field('pxname')}/${field('svname')}`, field]),
  );
  const healthOf = (server: string): string => {
    const next = stats.get(server)?.('tracked');
    return next === undefined || next === '' ? server : healthOf(next);
  };
  const idOf = (field: Field): string => `${field('be_name')}/${field('srv_name')}`;
  const has = (field: Field, name: string, bits: number): boolean => (Number(field(name)) & bits) !== 0;
  const checked = new Set(
    states
      .filter((field) => ['srv_check_state', 'srv_agent_state'].some((name) => has(field, name, configured)))
      .map(idOf),
  );
  return states.map((field) => {
    const health = healthOf(idOf(field));
    const up = serving.has(field('srv_op_state'));
    return {
      backend: field('be_name'),
      name: field('srv_name'),
      address: field('srv_addr'),
      port: field('srv_port'),
      admin: has(field, 'srv_admin_state', keptAway) ? 'drained' : 'ready',
      left: has(field, 'srv_admin_state', forcedDrain) && has(field, 'srv_admin_state', withoutAddress),
      up,
      since: Number(field('srv_time_since_last_change')),
      falling: up && hasFailed(stats.get(health)),
      checked: checked.has(health),
      health,
    };
  });
}

type Field = (name: string) => string;

/** One check that passes gives a server that is up all its health back (`set_server_check_status` in HAProxy's `src/check.c`). */
const hasFailed = (stat: Field | undefined): boolean =>
  stat !== undefined &&
  Number(stat('check_health')) < Number(stat('check_rise')) + Number(stat('check_fall')) - 1;

/** Its lines, from the one that begins with `head` on to the next blank one. */
function table(lines: readonly string[], head: string, between: string): readonly Field[] | undefined {
  const from = lines.findIndex((line) => line.startsWith(head));
  if (from < 0) return undefined;
  const heads = lines[from]?.slice('# '.length).split(between) ?? [];
  const rows = lines.slice(from + 1);
  const end = rows.indexOf('');
  return rows.slice(0, end < 0 ? undefined : end).map((row) => {
    const fields = row.split(between);
    return (name) => fields[heads.indexOf(name)] ?? '';
  });
}
