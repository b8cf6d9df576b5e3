/** `program` is the command line that runs the adapter. */
export const templates = {
  python: { file: 'adapter.py', program: ['adapter.py'] },
  bash: { file: 'adapter.sh', program: ['adapter.sh'] },
  typescript: {
    file: 'adapter.mts',
    // Node.js 20 cannot run TypeScript without a build step.
    build: 'npx -p typescript -p @types/node tsc --module nodenext --target es2022 --types node adapter.mts',
    program: ['node', 'adapter.mjs'],
  },
  go: { file: 'adapter.go', build: 'go build adapter.go', program: ['adapter'] },
} as const;
export type Language = keyof typeof templates;
