import { cp } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { type Browser, launch, type LaunchOptions } from 'puppeteer-core';
import { messageOf } from '../core/index.js';
import { withCondaPackage } from './conda-forge.js';
import { onPath } from './find-binary.js';
import { cacheArtifact } from './artifact-cache.js';

/**
 * Starts a headless browser from the PATH, or Firefox from conda-forge. The caller must close it.
 * @throws Error if no browser is installed and the download fails
 */
export async function startBrowser(onProgress: (line: string) => void): Promise<Browser> {
  // Chromium's sandbox does not work for root.
  const args = process.getuid?.() === 0 ? ['--no-sandbox'] : [];
  for (const name of ['chromium', 'google-chrome']) {
    const executablePath = await onPath(name);
    if (executablePath !== undefined) return start({ browser: 'chrome', executablePath, args });
  }
  const extraPrefsFirefox = { 'layout.css.prefers-color-scheme.content-override': 1 };
  const firefox = { browser: 'firefox', extraPrefsFirefox } as const;
  const executablePath = await onPath('firefox');
  if (executablePath !== undefined) return start({ ...firefox, executablePath });
  const { directory } = await prepareFirefox(onProgress).catch((error: unknown) => {
    const hint = 'a browser is needed: install chromium, google-chrome or firefox, so that it is on the PATH';
    throw new Error(`${hint}. None was found, and ${messageOf(error)}`, { cause: error });
  });
  const env = { ...process.env, LD_LIBRARY_PATH: join(directory, 'lib') };
  return start({ ...firefox, executablePath: join(directory, 'bin', 'firefox'), env });
}

const start = (options: LaunchOptions) => launch({ ...options, protocol: 'webDriverBiDi' });

const version = '157.0';
/** Desktop libraries that the Firefox package needs but does not declare. */
const desktop = process.platform === 'linux' ? ' gtk3=3.24.52 alsa-lib=1.2.16.1' : '';

const prepareFirefox = (onProgress: (line: string) => void) =>
  cacheArtifact(`firefox-${version}`, async (to, home) => {
    const directory = join(dirname(to), 'package');
    await withCondaPackage(`firefox=${version}${desktop}`, { directory, home }, onProgress, () =>
      cp(directory, to, {
        recursive: true,
        verbatimSymlinks: true,
        filter: (path) => isNeeded(relative(directory, path)),
      }),
    );
  });

/** Excludes headers, manuals and translations. */
const isNeeded = (path: string): boolean => !/^(?:include|share\/(?!fontconfig))/.test(path);
