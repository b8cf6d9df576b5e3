import { describe } from 'vitest';
import { testCompletion } from '../../support/client/completion.js';

describe.each([
  ['sourced', 'compinit -u; source ~/_rollgate'],
  ['loaded from fpath', 'fpath=(~ $fpath); compinit -u'],
])('completion in zsh, %s', (_name, load) => {
  testCompletion({
    shell: 'zsh',
    command: 'zsh --no-global-rcs',
    startup: { name: '.zshrc', text: `autoload -U compinit; ${load}; PS1="ready>"` },
  });
});

describe('completion in fish', () => {
  testCompletion({
    shell: 'fish',
    command: 'fish --init-command "source ~/startup.fish"',
    startup: { name: 'startup.fish', text: 'source ~/_rollgate; function fish_prompt; echo "ready>"; end' },
  });
});
