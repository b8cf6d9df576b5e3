import type { Invocation } from '../../cli/cli.js';
import { type ConfirmOptions, loadCluster, confirmAndLaunch } from '../../cli/launch.js';
import { type SwitchoverSpec, switchoverDocument } from '../../../core/kinds/switchover/spec.js';
import { documentFromFlags } from '../../cli/document-from-flags.js';

export async function startSwitchover(
  invocation: Invocation,
  file: string,
  options: ConfirmOptions & Pick<SwitchoverSpec, 'to' | 'from'>,
): Promise<number> {
  const cluster = await loadCluster(invocation, file, 'Switchover');
  const fields = { name: 'switchover', to: options.to, from: options.from };
  const switchover = documentFromFlags(switchoverDocument, cluster, fields, options);
  return confirmAndLaunch(invocation, { cluster, switchover }, 'Start this switchover?', options);
}
