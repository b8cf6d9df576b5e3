/** docs/README.md lists the features that have this note in their plan. */
export const experimentalNote = (features: string): string =>
  `${features} are experimental, so test your setup on a staging cluster too`;
