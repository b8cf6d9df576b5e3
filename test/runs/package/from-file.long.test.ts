import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe } from 'vitest';
import { installPackageFile, testInstalledPackage } from './installed.js';

const project = realpathSync(mkdtempSync(join(tmpdir(), 'rollgate-from-file-')));
beforeAll(() => installPackageFile(project));
afterAll(() => rmSync(project, { recursive: true, force: true }));

describe('installed from a package file', () => testInstalledPackage(project));
