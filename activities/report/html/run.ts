import type { RunState } from '../../../core/index.js';
import type { Summary } from '../summary-schema.js';
import {
  backupsSection,
  overridesSection,
  gatesSection,
  nodesSection,
  planSection,
  shardsSection,
} from '../sections/cluster.js';
import {
  causeBox,
  failureBox,
  figures,
  followUpsBox,
  unverifiedBox,
  backupsBox,
  heading,
  lossAlarm,
  stallAlarm,
  unobservedBox,
  violationAlarm,
  waitingBox,
  windowsBox,
} from './overview.js';
import { eventsSection, guaranteesSection, logSection } from './log.js';
import { html, type Markup } from './markup.js';
import { formationSection, membershipSection, migrationSection } from '../kinds/major-upgrade/sections.js';
import { page } from './page.js';
import { switchesSection, switchoversSection, writesSection } from '../sections/switchovers.js';
import { timelineSection } from './timeline/timeline.js';

/** The markup has no element IDs, so a pipeline report can include several runs. */
export const runSections = (summary: Summary, state: RunState): Markup =>
  html`${stallAlarm(summary)} ${lossAlarm(summary)} ${violationAlarm(summary)} ${failureBox(summary)}
  ${causeBox(summary)} ${waitingBox(summary)} ${windowsBox(summary)}
  ${unobservedBox(summary)}${followUpsBox(summary)}${backupsBox(summary)}${unverifiedBox(summary)}
  ${figures(summary)}${shardsSection(summary)} ${timelineSection(summary, state)} ${nodesSection(summary)}
  ${formationSection(summary)} ${membershipSection(summary)} ${migrationSection(summary)}
  ${switchoversSection(summary)} ${switchesSection(summary)} ${backupsSection(summary)}
  ${writesSection(summary)} ${gatesSection(summary)} ${overridesSection(summary)} ${planSection(summary)}
  ${eventsSection(summary)} ${logSection(summary)} ${guaranteesSection(summary)}`;

/**
 * `state` supplies the chart data that the summary omits: replication lag samples and write counts per
 * second.
 */
export const renderHtml = (summary: Summary, state: RunState): string =>
  page(
    `${summary.run.cluster}: ${summary.run.outcome} – rollgate`,
    summary.asOf,
    html`${heading(summary)} ${runSections(summary, state)}`,
  );
