import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Browser } from 'puppeteer-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { startBrowser } from '../../../lab/browser.js';
import { pages } from '../../unit/report/pages.js';

const [green, red, blue] = ['rgb(19, 121, 91)', 'rgb(179, 38, 30)', 'rgb(36, 86, 199)'];
/** Each sample page with the expected color of its outcome badge. */
const badges: readonly (readonly [keyof typeof pages, string])[] = [
  ['a run', green],
  ['a run that failed', red],
  ['a run in progress', blue],
  ['a run on three shards', green],
  ['a migration', green],
  ['a pipeline', green],
  ['a train', green],
  ['a train that is halted', red],
];

/** This script runs in the browser. It is a string because the DOM types are not available here. */
const measurePage = `(() => {
  const find = (selector) => document.querySelector(selector);
  const { fontFamily, fontSize } = getComputedStyle(find('h1'));
  const { left, width } = find('main').getBoundingClientRect();
  const boxes = [document.documentElement, ...document.querySelectorAll('section, .tile')];
  return {
    heading: [fontFamily.split(',')[0], fontSize],
    badge: getComputedStyle(find('.outcome b')).backgroundColor,
    margins: [getComputedStyle(document.body).margin, getComputedStyle(find('main')).padding],
    centred: Math.abs(2 * left + width - document.documentElement.clientWidth) < 1,
    tooWide: boxes.filter((box) => box.scrollWidth > box.clientWidth).map((box) => box.outerHTML.slice(0, 200)),
  };
})()`;

describe('R-PROOF-1: report.html in a browser', () => {
  let browser: Browser | undefined;
  beforeAll(async () => {
    browser = await startBrowser(console.error);
  });
  afterAll(() => browser?.close());

  test.each(badges)(
    '%s: is styled, fits the viewport, and makes no network requests',
    async (name, badge) => {
      const file = join(mkdtempSync(join(tmpdir(), 'report-')), 'report.html');
      writeFileSync(file, pages[name]);
      const url = pathToFileURL(file).href;
      const page = await browser?.newPage();
      if (!page) throw new Error('there is no browser');
      const problems: string[] = [];
      page.on('console', (message) => problems.push(message.text()));
      page.on('pageerror', (error) => problems.push(String(error)));
      page.on('request', (request) => {
        if (request.url() !== url && !request.url().startsWith('data:')) problems.push(request.url());
      });

      await page.goto(url);
      for (const [width, size, padding] of [
        [1200, '30px', '28px 20px 56px'],
        [400, '24px', '18px 12px 40px'],
      ] as const) {
        await page.setViewport({ width, height: 900 });
        expect(await page.evaluate(measurePage), `${width} pixels wide`).toEqual({
          heading: ['system-ui', size],
          margins: ['0px', padding],
          badge,
          centred: true,
          tooWide: [],
        });
      }
      expect(problems).toEqual([]);
    },
  );
});
