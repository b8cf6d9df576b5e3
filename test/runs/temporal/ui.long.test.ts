import { readFile } from 'node:fs/promises';
import type { ElementHandle, Page } from 'puppeteer-core';
import { expect, it, onTestFinished } from 'vitest';
import { queries } from '../../../client/workflow.js';
import type { RunState } from '../../../core/index.js';
import { startBrowser } from '../../../lab/browser.js';
import { examplePath, setUpExamples, slowly } from '../../support/temporal-examples.js';

/** Saves a screenshot to the directory `ROLLGATE_SCREENSHOTS`, if that is set. */
async function screenshot(page: Page, name: string): Promise<void> {
  const directory = process.env['ROLLGATE_SCREENSHOTS'];
  if (directory !== undefined) await page.screenshot({ path: `${directory}/${name}.png` });
}

async function enterJson(page: Page, container: string, json: string): Promise<void> {
  await page.locator(`${container} .cm-content`).click();
  // Insert the text as a whole, because the editor would add closing brackets to typed text.
  await page.evaluate(`document.execCommand('insertText', false, ${JSON.stringify(json.trim())})`);
  // The editor reformats its content when it loses focus, which would move a button in the middle of a click.
  await page.evaluate('document.activeElement.blur()');
  await page.waitForSelector(`${container} .cm-line + .cm-line`);
}

/** The page has a hidden copy of its menu for narrow screens. */
async function clickVisible(page: Page, selector: string): Promise<void> {
  const found = await page.waitForFunction(
    `[...document.querySelectorAll('${selector}')].find((e) => e.checkVisibility({ visibilityProperty: true }))`,
  );
  await (found as ElementHandle).asLocator().click();
}

async function sendSignal(page: Page, name: string, data: object): Promise<void> {
  const dialog = 'dialog[open]';
  await clickVisible(page, 'button[aria-controls=workflow-actions]');
  await clickVisible(page, '[data-testid=signal-button]');
  await page.locator(`${dialog} [data-testid=signal-select-button]`).click();
  await page.locator(`${dialog} li ::-p-text(${name})`).click();
  // The list covers the editor until it has closed.
  await page.waitForSelector(`${dialog} li ::-p-text(${name})`, { hidden: true });
  await enterJson(page, dialog, JSON.stringify(data));
  await screenshot(page, `signal-${name}`);
  await page.locator(`${dialog} [data-testid=confirm-modal-button]`).click();
  await page.waitForSelector(dialog, { hidden: true });
}

it('an operator starts, pauses, resumes and approves an upgrade in the Temporal UI', async () => {
  const { temporal, startWorker, expectUpgraded } = await setUpExamples({ ui: true });
  startWorker();
  const browser = await startBrowser(console.error);
  onTestFinished(() => browser.close());
  const page = await browser.newPage();
  onTestFinished(() => screenshot(page, 'last'));
  page.setDefaultTimeout(90_000);
  await page.setViewport({ width: 1400, height: 1100 });
  const list = `${temporal.uiUrl ?? ''}/namespaces/default/workflows`;
  const launcher = temporal.client.workflow.getHandle('patch-orders');
  const summary = () => launcher.query(queries.summary);
  async function openStatus(): Promise<void> {
    const { runId } = await launcher.describe();
    await page.goto(`${list}/patch-orders/${runId}/user-metadata`);
  }

  await page.goto(list);
  await page.locator('::-p-text(Start Workflow)').click();
  await enterJson(page, 'main', await readFile(examplePath('ui-input.json'), 'utf8'));
  await page.locator('#workflowId').fill('patch-orders');
  await page.locator('#taskQueue').fill('rollgate');
  await page.locator('#workflowType').fill('rollingUpgrade');
  await screenshot(page, 'start');
  // A banner about the task queue can move the button at any time, so use the keyboard.
  await page.focus('[data-testid=start-workflow-button]');
  await page.keyboard.press('Enter');
  await expect.poll(() => launcher.describe()).toHaveProperty('type', 'rollingUpgrade');

  // A pause takes effect between steps. Sending it during the wait for approval makes the order deterministic.
  await expect.poll(summary, slowly).toHaveProperty('phase', 'waiting-for-approval');
  await openStatus();
  await sendSignal(page, 'pause', { by: 'alice' });
  await screenshot(page, 'waiting');
  await openStatus();
  await sendSignal(page, 'approve', { by: 'bob', planHash: (await summary())?.planHash });
  await expect.poll(summary, slowly).toHaveProperty('phase', 'paused');
  await openStatus();
  await sendSignal(page, 'resume', { by: 'alice' });

  await expectUpgraded(await launcher.result());
  const { decisions } = (await temporal.client.workflow.result('rollgate/orders')) as RunState;
  expect(decisions).toMatchObject([
    { action: 'pause', by: 'alice', accepted: true },
    { action: 'approve', by: 'bob', accepted: true },
    { action: 'resume', by: 'alice', accepted: true },
  ]);
});
