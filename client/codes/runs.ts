import type { ErrorCode } from '../../core/index.js';
import type { Explained } from './explained.js';

/** Errors that end a command or fail the step of a run: one for each code of the catalogue. */
export const ofRuns: Readonly<Record<ErrorCode, Explained>> = {
  SPEC_UNREADABLE: {
    means: 'A file is not there, is a directory, or may not be read.',
    help: 'Correct the path, or the rights of the file.',
  },
  SPEC_INVALID: {
    means: 'Something in the files is wrong. All mistakes are listed, each with file, line and key.',
    help: 'Correct what is listed. Nothing was started.',
    see: 'docs/reference/files.md#mistakes',
  },
  USAGE: {
    means:
      'The command line is not complete or not understood: no file, an unknown option, or several documents to choose from.',
    help: 'As the message says; `rollgate COMMAND --help` has an example.',
    see: 'docs/reference/commands.md',
  },
  PLUGIN_REFUSED: {
    means:
      'A plugin or a codec cannot be loaded, is made for another release, or brings a name that is taken.',
    help: 'Correct `--plugin` or `--codec`, or the module that the message names.',
    see: 'docs/plugins.md',
  },
  TEMPORAL_UNREACHABLE: {
    means: 'The Temporal server does not answer, refuses the key or certificate, or lacks the namespace.',
    help: 'Check `TEMPORAL_ADDRESS`, `TEMPORAL_NAMESPACE`, `TEMPORAL_API_KEY` and `TEMPORAL_TLS_*`; then `rollgate doctor`.',
    see: 'docs/production.md#temporal',
  },
  NO_WORKER: {
    means: 'No worker answers on the task queue.',
    help: 'Start one: `rollgate worker`. A run that waits for a worker goes on by itself then.',
  },
  RUN_NOT_FOUND: {
    means: 'The cluster has no run, or the workflow of that id is not one of rollgate.',
    help: '`rollgate list` shows all runs.',
  },
  RUN_ALREADY_RUNNING: {
    means: 'The cluster has a run in progress. Each cluster has one at a time.',
    help: '`rollgate watch CLUSTER` follows it; `rollgate abort CLUSTER` ends it at its next safe point.',
  },
  CONTROL_REFUSED: {
    means: 'The command makes no sense in this state of the run, or the approval names another step or plan.',
    help: 'The message says what the run waits for; `rollgate status CLUSTER` shows the line to type.',
    see: 'docs/operate.md',
  },
  WAIT_TIMED_OUT: {
    means: '`--timeout` was over. The run goes on.',
    help: '`rollgate watch CLUSTER` follows it again.',
  },
  PLAN_REFUSED: {
    means: 'The run cannot be carried out on this cluster as it is. Nothing was changed.',
    help: 'Do what stands below each reason; each has a code of its own.',
  },
  PLAN_CHANGED: {
    means: 'The plan is not the one that was given with `--plan-hash`: the cluster has changed since.',
    help: 'Plan again, and read what is different.',
  },
  ARTIFACT_ABSENT: {
    means:
      'A version cannot be installed on a machine: nothing lies at its path, its program does not run there, apt or dnf may not or cannot fetch the packages, or there is no room for them. For etcd also: a worker lacks the programs by which backups are restored.',
    help: 'The message names the command that makes it available; then plan again, or `rollgate retry`.',
    see: 'docs/production.md#packages',
  },
  ARTIFACT_MISMATCH: {
    means:
      'What lies at the path has another digest than the cluster file declares, or has changed since the plan.',
    help: 'Put the declared one there. Declare what is there only if you trust it: `rollgate digest DIRECTORY`.',
  },
  HOST_USER_UNKNOWN: {
    means: '`runAs` names no user, or the worker may not start programs as somebody else.',
    help: 'Run the worker as that user, or as root.',
  },
  HOST_PATH_REFUSED: {
    means:
      'A path leads out of the directory that it belongs to, a file of the data directory is a link, or data would be moved to where something is.',
    help: 'As the message says. Find out what is there before you move it.',
  },
  HOST_STOP_TIMED_OUT: {
    means: 'The server was told to stop and still runs after `timeouts.stop`. rollgate does not kill it.',
    help: 'Its log says what it waits for; then `rollgate retry`.',
  },
  HOST_START_FAILED: {
    means:
      'The server ended directly after its start. The message holds the end of its log. "Address already in use": something else has started it.',
    help: 'Remove the cause, then `rollgate retry`; or `rollgate rollback`.',
  },
  HOST_INSTALL_FAILED: {
    means:
      'The package manager, or your own command, did not install the version. The message holds its last words.',
    help: 'Remove the cause on the machine, then `rollgate retry`.',
  },
  HOST_PREPARING: {
    means:
      'The data directory is being made that of a member, by a formation or a growth, and must not be started before it is whole.',
    help: 'Type the command in the message, or roll the run back; a formation by `rollgate form rollback`.',
    see: 'docs/systems/etcd-from-single-node.md',
  },
  HOST_UNKNOWN: {
    means:
      'What a machine says is not clear: whether the process runs, what is installed, what started the node, or whether its data is that of a primary.',
    help: 'It is tried again by itself. If it stays, look at the directory of the node and at what the message says.',
  },
  DATA_HELD: {
    means:
      'Another run has locked the same data: one with another workflow ID or cluster name, or on another Temporal server.',
    help: 'Let that run end. If its Temporal is gone for good, remove `DATA-DIRECTORY.rollgate-run`.',
  },
  EFFECT_OVERTAKEN: {
    means:
      'A worker that was frozen came back after another one had gone on. It has changed nothing. Also: the clock of the Temporal server was set back.',
    help: 'Nothing: it is tried again by itself.',
  },
  ROUTER_UNREACHABLE: {
    means: 'The machine of a router, its console or its socket does not answer.',
    help: 'Correct `machine`, `sockets`, `port`, `admin` or `socket` of `routing`; give the rights that `rollgate host-access` prints.',
    see: 'docs/routing.md',
  },
  ROUTER_REFUSED: {
    means:
      'A router, or a program of yours, has answered with an error. During a run also: its files were changed after the plan, so that nothing could send clients on.',
    help: 'The message has its words.',
    see: 'docs/routing.md',
  },
  CLIENTS_NOT_HELD: {
    means:
      'A transaction goes on for longer than `hold.within`, so clients could not be held. Nobody waits, and the primary has stayed where it was.',
    help: 'End that transaction, or raise `hold.within`; then `rollgate retry`.',
    see: 'docs/routing.md#when-the-primary-moves',
  },
  SYSTEM_UNREACHABLE: {
    means: 'A node does not answer, or there is not exactly one primary. It is tried again by itself first.',
    help: 'Start the node, or correct user, password and address; then `rollgate retry`.',
  },
  SYSTEM_REFUSED: {
    means:
      'The database, Patroni or etcd said no, and the message has its words: missing rights, a login that Patroni asks for, a replica that does not stream, a member list that cannot change now, a full disk of the destination.',
    help: 'As the message says; then `rollgate retry`.',
  },
  SECRET_UNRESOLVED: {
    means:
      'A variable or file that a cluster file refers to is absent or empty on the machine of the worker.',
    help: 'Set it. For a variable start the worker again.',
    see: 'docs/reference/files.md#secrets',
  },
  REPLICATION_LOGIN: {
    means:
      'A node cannot log in for replication on another one that may become the primary: `pg_hba.conf`, the password file, a certificate or a service file knows only the present one. After a switchover it would follow nobody.',
    help: 'The message has the words of the server, and the line and the file where it belongs.',
  },
  REPLICATION_UNTRIED: {
    means: 'Whether a node may follow another primary could not be tried on its machine.',
    help: 'Let `psql` run there as the user of the server; or accept that commits may wait after the switchover.',
    accept: 'replication-untried',
  },
  COMMITS_WOULD_WAIT: {
    means:
      'Once this node is the primary, its `synchronous_standby_names` asks for more replicas than the cluster file has, and every commit would wait.',
    help: 'Add the replicas that the message names to the cluster file, or let the rule name enough of the other nodes.',
  },
  CALLBACK_LATE: {
    means:
      'Patroni has an `on_stop` callback that rollgate does not run when it stops the primary, because it has arguments or differs from `on_start` or `on_restart`. A virtual IP stays there for some seconds after the new primary has it.',
    help: 'Set `settings.patroni.switchover: patroni`; or accept it where clients bear that.',
    accept: 'callback-late',
    see: 'docs/systems/patroni.md',
  },
  NO_PRIMARY: {
    means: 'No node takes writes. The message says what is waited for.',
    help: 'A run goes on by itself when the cause is gone. At a plan: bring the cluster to one primary.',
    see: 'docs/operate.md#no-node-takes-writes',
  },
  NOT_PRIMARY: {
    means: 'The node that was to be the primary is not, or a member that is to be removed leads.',
    help: '`rollgate retry` looks again, and goes on from the primary that is there.',
  },
  PRIMARY_MOVED: {
    means:
      'Another node is the primary than was decided on. In a major version upgrade: the other side takes the writes already.',
    help: 'Nothing was changed by this. `rollgate retry` looks again, and goes on from there.',
  },
  IDENTITY_CHANGED: {
    means:
      'The address of a node reaches another host or server than at the start of the run, or a server that does not run in its data directory.',
    help: 'Nothing was stopped or promoted. Correct the address or the data directory in the cluster file, and start again.',
  },
  FENCE_UNCLEAN: {
    means:
      'The primary did not shut down cleanly, so its last position is not known. It is started again as the primary.',
    help: 'Look at its log, then `rollgate retry`.',
    see: 'docs/systems/postgres-switchover.md',
  },
  FENCE_VOID: {
    means:
      'Somebody started the fenced primary, or wrote to the closed side of a major version upgrade. Nothing was promoted or opened.',
    help: 'Find out who; then `rollgate retry`.',
  },
  FENCE_BYPASSED: {
    means:
      'The fenced cluster of a major version upgrade accepted a write, or its fence was lifted. Such a write is not replicated, so the run does not cut over, finalize or empty the destination.',
    help: 'Point the client at the cluster that accepts writes, move the rows, and run the statement in the message. Then `rollgate retry`.',
    see: 'docs/systems/postgres-major-fenced-writes.md',
  },
  FENCE_UNVERIFIED: {
    means:
      'Finalization needs a comparison of both clusters, because writes on the fenced source were repaired or its WAL is unavailable. The comparison did not pass.',
    help: 'Repair the differing rows, then `rollgate retry`. Waive the comparison only if reverse replication cannot be restored.',
    see: 'docs/systems/postgres-major-fenced-writes.md',
  },
  CANDIDATE_BEHIND: {
    means: 'No replica had every write of the old primary in time. The old primary takes writes again.',
    help: 'Find out why replication did not deliver; then `rollgate retry`.',
  },
  PROMOTION_UNVERIFIED: {
    means: 'No candidate was seen to take over in time. With PostgreSQL the old primary takes writes again.',
    help: 'Look at the logs of the candidates, for etcd at `etcdctl endpoint status --cluster`; then `rollgate retry`, which finds out what has happened.',
  },
  CANARY_MISSING: {
    means: 'A row or key that was just written on one node cannot be read on another one in time.',
    help: 'Find out why replication does not deliver; then `rollgate retry`.',
  },
  CONSUMER_STALLED: {
    means:
      'WAL archiving, a logical subscriber, repmgr or the virtual IP worked before the switchover, and does not follow the new primary.',
    help: 'Fix `archive_command` on the new primary, point the subscriber at it, or restart the daemon that the message names; then `rollgate retry`.',
  },
  FORMAT_UNKNOWN: {
    means:
      'Something answers or lies there in a form that this release does not know: `pg_control` of another version, an answer that is not that of etcd or Patroni.',
    help: 'Correct the address, or use a supported version.',
  },
  BACKUP_UNVERIFIED: {
    means: 'The backup of etcd could not be saved, restored and compared, so the run does not go on.',
    help: 'Make room on both disks, see that a member is healthy, then `rollgate retry`. Move a file of the same name away.',
    see: 'docs/systems/etcd.md#backups',
  },
  REHEARSAL_FAILED: {
    means:
      'Directly before a step it was tried again what the step will do, and something has changed since the plan.',
    help: 'Nothing was changed. Do what the message says, then `rollgate retry`.',
  },
  GATE_HELD: {
    means:
      'A condition for the next step was not met in time (`timeouts.gate`). The message names the gate, what was seen and what is needed.',
    help: 'Remove the cause, then `rollgate retry`; or `rollgate rollback`.',
    see: 'docs/operate.md#a-gate-is-not-met',
  },
  WINDOW_CLOSED: {
    means:
      'The first change of a step came to a worker after its window had closed, and was not made. Only the history in Temporal shows this: it is no failure of the run.',
    help: 'Nothing: the run waits for the next window. `rollgate proceed` lets the step begin at once.',
    see: 'docs/windows.md',
  },
  APPROVAL_REJECTED: {
    means: 'Somebody has refused the step that waited for approval.',
    help: '`rollgate retry` asks again; `rollgate rollback` goes back.',
  },
  APPROVAL_EXPIRED: {
    means: 'Nobody has approved the step within `approvals.expireAfter`. That counts as a no.',
    help: '`rollgate retry` asks again.',
  },
  SWITCHOVER_TIMED_OUT: {
    means:
      '`timeouts.switchover` expired before a replica was promoted, or the nodes respond too slowly for the switchover to start. The old primary accepts writes.',
    help: 'Choose a calmer time, or a longer timeout; then `rollgate retry`.',
  },
  NODE_UNHEALTHY: {
    means: 'A node does not serve, or was started and does not become what it should be.',
    help: 'Look at its log. A replica that has writes of its own has to be rebuilt.',
  },
  WRITES_WAIT: {
    means: 'The run has ended, and writers still wait.',
    help: '`rollgate status CLUSTER` says for what, since when, and which command helps.',
    see: 'docs/operate.md#clients-hang',
  },
  WRITES_LOST: {
    means: 'Test writes that the cluster had acknowledged are not in it any more.',
    help: 'Keep every data directory. Compare `lostKeys` in `summary.json` with the nodes.',
    see: 'docs/operate.md#writes-were-lost',
  },
  NOT_LINEARIZABLE: {
    means:
      'The reads and writes of the probe have no order that explains them: a member has answered with something that was not true.',
    help: 'Keep every data directory and the journals in `artifacts/RUN-ID/probe/`. Find out which member it was.',
  },
  COPIES_DIFFER: {
    means:
      'Two copies that should be equal are not, or could not be compared ("inconclusive"). The message names nodes or tables, the report rows and columns.',
    help: 'Find out which copy is right before anything else is done. Where definitions differ, bring both sides into line. Where it was inconclusive, `rollgate retry`.',
  },
  WIRE_CHANGED: {
    means: 'On its new storage a node says something else to its peers than before.',
    help: 'Roll back: nodes that have not changed may not understand it.',
    see: 'docs/change-storage.md',
  },
  MIGRATION_RESTART: {
    means:
      'The source has restarted or failed over while it was copied, for the third time; or a stream has no slot to go on from.',
    help: 'Find out what restarts the source. `rollgate retry` begins the copy anew.',
  },
  CUT_REFUSED: {
    means:
      'There was no moment for a consistent snapshot of both sides within `timeouts.gate`: a long transaction holds a table, or the receiver lags.',
    help: 'End what the message names, or allow a longer `cutover.maxWritePause`; then `rollgate retry`.',
  },
  CUT_LOST: {
    means:
      'A side has lost its snapshot: it has restarted, or somebody has ended the session `rollgate hold …`.',
    help: '`rollgate retry` makes another one.',
  },
  FENCE_LATE: {
    means:
      'The side could not be closed within `cutover.maxWritePause`: a transaction writes for long, or the receiver is too far behind. The side is open as before.',
    help: 'Choose a calmer time, or a longer pause; then `rollgate retry`.',
  },
  PROBE_FAILED: {
    means:
      'No test write was acknowledged within 30 s, or the journal of the probe is not whole. Nothing is claimed about lost writes.',
    help: 'Look at its log in `artifacts/RUN-ID/probe/`. If the machine of the probe is away, bring its worker back.',
  },
  STUCK: {
    means:
      'There is no safe next step: no candidate is on the target, nodes were skipped, or the way back ends here.',
    help: 'As the message says. `rollgate abort` leaves the nodes as they are.',
  },
  INTERNAL: {
    means: 'An error that no code fits.',
    help: 'The message and the log of the worker say more. Please report it.',
  },
};
