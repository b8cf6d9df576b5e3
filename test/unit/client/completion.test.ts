import { describe, expect, it } from 'vitest';
import { testCompletion } from '../../support/client/completion.js';
import { rollgate } from '../../support/client/rollgate.js';

describe('completion in Bash', () => {
  testCompletion({
    shell: 'bash',
    command: 'bash',
    startup: { name: '.bashrc', text: 'source ~/_rollgate; PS1="ready>"' },
  });
});

it('rejects an unsupported shell and lists the supported ones', async () => {
  const { code, stderr } = await rollgate(['completion', 'tcsh']);
  expect(code).toBe(2);
  expect(stderr).toContain('bash, zsh, fish');
});
