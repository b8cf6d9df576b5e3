/** `program` is the command line that runs the adapter. */
export const templates = {
  python: { file: 'adapter.py', program: ['adapter.py'] },
  bash: { file: 'adapter.sh', program: ['adapter.sh'] },
  typescript: { file: 'adapter.mts', program: ['node', 'adapter.mts'] },
  go: { file: 'adapter.go', build: 'go build adapter.go', program: ['adapter'] },
} as const;
export type Language = keyof typeof templates;
