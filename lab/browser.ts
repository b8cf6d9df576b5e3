import { cp } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { type Browser, launch, type LaunchOptions } from 'puppeteer-core';
import { messageOf } from '../core/index.js';
import { withCondaPackage } from './conda-forge.js';
import { onPath } from './found-program.js';
import { keepArtifact } from './kept-artifact.js';

/**
 * Start a browser that shows no window: one of the PATH, or Firefox from conda-forge. Whoever gets it closes it.
 *
 * @param say is reported what happens when it takes long
 * @throws Error when there is no browser and none can be had
 */
export async function startBrowser(say: (line: string) => void): Promise<Browser> {
  // Chromium has no sandbox for root.
  const args = process.getuid?.() === 0 ? ['--no-sandbox'] : [];
  for (const name of ['chromium', 'google-chrome']) {
    const executablePath = await onPath(name);
    if (executablePath !== undefined) return start({ browser: 'chrome', executablePath, args });
  }
  const extraPrefsFirefox = { 'layout.css.prefers-color-scheme.content-override': 1 };
  const firefox = { browser: 'firefox', extraPrefsFirefox } as const;
  const executablePath = await onPath('firefox');
  if (executablePath !== undefined) return start({ ...firefox, executablePath });
  const { directory } = await prepareFirefox(say).catch((error: unknown) => {
    const wanted =
      'a browser is needed: install chromium, google-chrome or firefox, so that it is on the PATH';
    throw new Error(`${wanted}. None is there, and ${messageOf(error)}`, { cause: error });
  });
  const env = { ...process.env, LD_LIBRARY_PATH: join(directory, 'lib') };
  return start({ ...firefox, executablePath: join(directory, 'bin', 'firefox'), env });
}

const start = (options: LaunchOptions) => launch({ ...options, protocol: 'webDriverBiDi' });

const version = '157.0';
/** What its package takes for granted on a desktop. */
const desktop = process.platform === 'linux' ? ' gtk3=3.24.52 alsa-lib=1.2.16.1' : '';

const prepareFirefox = (say: (line: string) => void) =>
  keepArtifact(`firefox-${version}`, async (to, home) => {
    const directory = join(dirname(to), 'package');
    await withCondaPackage(`firefox=${version}${desktop}`, { directory, home }, say, () =>
      cp(directory, to, {
        recursive: true,
        verbatimSymlinks: true,
        filter: (path) => isNeeded(relative(directory, path)),
      }),
    );
  });

/** What one compiles with, manuals and translations are not. */
const isNeeded = (path: string): boolean => !/^(?:include|share\/(?!fontconfig))/.test(path);
