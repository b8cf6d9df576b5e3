import type { ClusterSpec, EffectContext } from '../../../../core/index.js';
import type {
  BackupFindings,
  BackupHandover,
  BackupRequest,
  StoredBackup,
} from '../../../../core/ports/backup-tool.js';
import type { ScriptsForHost } from '../../../shell/scripts.js';
import type { Member } from '../clone/members.js';
import type { StandbyDependencies } from '../standby/target-node.js';

export interface ToolContext<S> {
  readonly deps: StandbyDependencies & { readonly scripts: ScriptsForHost };
  readonly cluster: ClusterSpec;
  readonly backup: S;
  readonly ctx: EffectContext;
}

/** A backup product, bound to one cluster. In a handover, that is the cluster with the new version. */
export interface Tool {
  status(
    primary: Member,
  ): Promise<{ readonly latest: StoredBackup | undefined; readonly isRunning: boolean }>;
  /** Returns the risks of a handover, and throws its first blocker. `source` is the primary on the old version. */
  check(handover: BackupHandover, source: Member, to: string): Promise<BackupFindings>;
  handOver(handover: BackupHandover, primary: Member): Promise<void>;
  ensureBackup(
    handover: BackupHandover,
    primary: Member,
    request: BackupRequest,
  ): Promise<StoredBackup | undefined>;
  /** Archives the current WAL segment, and returns whether a backup can be recovered up to it. */
  isRecoverable(primary: Member): Promise<boolean>;
}
