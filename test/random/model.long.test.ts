// Repeats the randomized runs on models with more seeds than CI has time for.
process.env['ROLLGATE_SEEDS'] ??= '100';
await import('./model.test.js');
