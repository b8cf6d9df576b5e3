import type { RunState } from '../../core/index.js';
import type { Summary } from '../summary-schema.js';
import {
  backupsSection,
  borrowedSection,
  gatesSection,
  nodesSection,
  planSection,
  shardsSection,
} from './cluster.js';
import {
  causeBox,
  failureBox,
  figures,
  heading,
  lossAlarm,
  stallAlarm,
  unobservedBox,
  violationAlarm,
  waitingBox,
  windowsBox,
} from './head.js';
import { eventsSection, guaranteesSection, logSection } from './log.js';
import { html, type Markup } from './markup.js';
import { formationSection, migrationSection } from './migration.js';
import { page } from './page.js';
import { switchesSection, switchoversSection, writesSection } from './switchovers.js';
import { timelineSection } from './timeline/timeline.js';

/**
 * Everything that the page tells of one run, below its heading. It has no ids, so that several can stand on a page.
 * `state` is what the summary leaves out: lag samples and the probe's seconds.
 */
export const runSections = (summary: Summary, state: RunState): Markup =>
  html`${stallAlarm(summary)} ${lossAlarm(summary)} ${violationAlarm(summary)} ${failureBox(summary)}
  ${causeBox(summary)} ${waitingBox(summary)} ${windowsBox(summary)} ${unobservedBox(summary)}
  ${figures(summary)}${shardsSection(summary)} ${timelineSection(summary, state)} ${nodesSection(summary)}
  ${formationSection(summary)} ${migrationSection(summary)} ${switchoversSection(summary)}
  ${switchesSection(summary)} ${backupsSection(summary)} ${writesSection(summary)} ${gatesSection(summary)}
  ${borrowedSection(summary)} ${planSection(summary)} ${eventsSection(summary)} ${logSection(summary)}
  ${guaranteesSection(summary)}`;

/** `report.html` of a run. `state` is what the summary leaves out: lag samples and the probe's seconds. */
export const renderHtml = (summary: Summary, state: RunState): string =>
  page(
    `${summary.run.cluster}: ${summary.run.outcome} – rollgate`,
    summary.asOf,
    html`${heading(summary)} ${runSections(summary, state)}`,
  );
