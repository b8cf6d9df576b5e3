import { type Command, Option } from 'commander';
import { parseCount } from '../../cli/options.js';

export const addInPlaceOptions = (command: Command): Command =>
  command
    .addOption(
      new Option('--method <method>', 'Upgrade to a new major version in place, with a short outage')
        .choices(['pg-upgrade'])
        .conflicts(['downgrade', 'restart']),
    )
    .option(
      '--max-write-pause <duration>',
      'With --method, roll back if the outage would be longer (default: 1m)',
    )
    .addOption(
      new Option('--transfer-mode <mode>', 'With --method, how pg_upgrade transfers the data files').choices([
        'link',
        'clone',
        'copy',
      ]),
    )
    .option('--jobs <n>', 'With --method, the number of parallel pg_upgrade processes', parseCount);
