import { html, type Markup } from './markup.js';
import { boxes, pipeline } from './styles/boxes.js';
import { charts, migration, milestones } from './styles/charts.js';
import { media, theme, type } from './styles/theme.js';
import { train } from './styles/train.js';

/**
 * One file that asks nothing of any network and needs no script; its content security policy forbids both.
 *
 * @param asOf the last thing that is told, ISO 8601
 * @param forPrograms where they find the same
 */
export const page = (
  title: string,
  asOf: string,
  body: Markup,
  of = 'run',
  forPrograms = 'summary.json',
): string =>
  html`<!doctype html>
    <html lang="en">
      <head>
        <meta charset="utf-8" />
        <meta name="viewport" content="width=device-width, initial-scale=1" />
        <meta
          http-equiv="Content-Security-Policy"
          content="default-src 'none'; style-src 'unsafe-inline'; img-src data:"
        />
        <meta name="color-scheme" content="light dark" />
        <title>${title}</title>
        <link rel="icon" href="data:," />
        ${styleElement}
      </head>
      <body>
        <main>
          ${body}
          <footer>
            Written by rollgate from the state of the ${of} as of ${asOf}. The same figures for programs:
            ${forPrograms}.
          </footer>
        </main>
      </body>
    </html> `.text;

const styleElement = html`<style>
  ${[theme, type, boxes, charts, milestones, migration, pipeline, train, media]}
</style>`;
