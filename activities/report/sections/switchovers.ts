import { plural } from '../../../core/format.js';
import { takeoverText } from '../../../core/run/takeover.js';
import { formatClock, wasFenced } from '../format.js';
import { formatSwitchoverGap, formatSwitchover } from '../shards.js';
import type { Summary } from '../summary-schema.js';
import { chip, code, type StyledText, card, type Content, facts, section, table } from '../blocks.js';
import { switchoverChart } from '../html/switchover-chart.js';
import { switchoverResults, switchMethods } from '../../../core/run/wording.js';

const methods: Readonly<Record<string, string>> = {
  transfer: 'leadership transfer (no node was stopped)',
  election: 'election (the previous leader was stopped)',
};

export function switchoversSection(summary: Summary): Content {
  const cards = summary.switchovers.map((s) => {
    const isFenced = wasFenced(s) || s.fencePosition !== undefined;
    const values = {
      Epoch: `${s.epochBefore ?? 'unknown'} → ${s.epochAfter ?? 'unknown'}`,
      'Old primary fenced at': isFenced && (s.fencePosition ?? 'not fenced'),
      'Candidate replayed up to': isFenced && (s.candidatePosition ?? 'no candidate selected'),
      Method: !wasFenced(s) && (methods[s.how ?? ''] ?? managedSwitchoverLabel),
      'New leader since': !isFenced && s.promotedAt && `${formatClock(s.promotedAt)} UTC`,
      'Write gap': formatSwitchoverGap(s) ?? 'not measured',
      'Client pause': s.clientsWaitedMs !== undefined && `at most ${s.clientsWaitedMs} ms`,
      Takeover: s.takeover && takeoverText(s.takeover),
    };
    const result = chip(`h-${s.result}`, switchoverResults[s.result]);
    return card(formatSwitchover(s, summary), result, switchoverChart(s, summary), facts(values));
  });
  return section(plural(cards.length, 'Switchover'), cards);
}

function switchStatus({ at, clearedAt }: Summary['switches'][number]): StyledText {
  if (at !== undefined) return chip('w-reached', 'completed');
  return clearedAt === undefined ? chip('', 'preconditions not met') : chip('w-cleared', 'preconditions met');
}

export function switchesSection(summary: Summary): Content {
  const notReached = summary.run.outcome === 'running' ? 'not reached yet' : 'NOT REACHED';
  const cards = summary.switches.map((s) => {
    const overview = facts({
      Method: switchMethods[s.how],
      'Preconditions met': s.clearedAt === undefined ? 'not yet' : `${formatClock(s.clearedAt)} UTC`,
      'Reached on all nodes': s.at === undefined ? notReached : `${formatClock(s.at)} UTC`,
      'Log position': s.position,
      'Reported by': s.nodesAtLevel.length === 0 ? 'none' : s.nodesAtLevel.join(', '),
    });
    const rows = s.predicates.map(({ name, observed, at }) => ({
      Precondition: code(name),
      Observed: observed,
      Time: formatClock(at),
    }));
    return card(formatLevels(s, summary), switchStatus(s), overview, table(rows, ['Observed']));
  });
  return section(plural(cards.length, 'Version switch', 'Version switches'), cards);
}

const managedSwitchoverLabel = 'performed by the cluster manager, without fencing by rollgate';

function formatLevels(change: Summary['switches'][number], summary: Summary): string {
  const isSharded = new Set(summary.nodes.map((n) => n.group)).size > 1;
  return `${change.from} → ${change.to}${isSharded ? ` in shard ${change.group}` : ''}`;
}
