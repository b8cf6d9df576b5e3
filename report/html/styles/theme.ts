import { css } from '../markup.js';

/** Colours, for light and for dark surroundings. */
export const theme = css`
  :root {
    color-scheme: light dark;
    --bg: #f6f7f9;
    --card: #fff;
    --ink: #1a2029;
    --soft: #5b6675;
    --line: #dfe3e9;
    --grid: #eceff3;
    --good: #13795b;
    --bad: #b3261e;
    --bad-bg: #fdeceb;
    --warn-bg: #fff6e0;
    --warn: #8a5a00;
    --accent: #2456c7;
    --pending: #d9dee5;
    --draining: #e9b44c;
    --drained: #c98a2b;
    --upgrading: #5b6ee1;
    --rejoining: #2a9d9d;
    --complete: #4caf7d;
    --failed: #d0463b;
    --on-span: #10151c;
    --on-strong: #fff;
    --lag: #7a5af0;
    --rate: #9db4d8;
    --observing: #c3dc9a;
    --band: #2456c7;
    --milestone: #a8327e;
  }
  @media screen and (prefers-color-scheme: dark) {
    :root {
      --bg: #0f1318;
      --card: #171c23;
      --ink: #e7ebf0;
      --soft: #98a4b3;
      --line: #2a323c;
      --grid: #222932;
      --good: #5fd0a5;
      --bad: #ff8a80;
      --bad-bg: #3a1a19;
      --warn-bg: #33280f;
      --warn: #f0c25e;
      --accent: #8fb0ff;
      --pending: #333c47;
      --draining: #d9a441;
      --drained: #b67d29;
      --upgrading: #7b8cf5;
      --rejoining: #38b2b2;
      --complete: #3f9d6e;
      --failed: #e05a4e;
      --on-span: #0b0f14;
      --on-strong: #0b0f14;
      --lag: #a18bff;
      --rate: #4d6690;
      --observing: #9db86f;
      --band: #8fb0ff;
      --milestone: #f08bc8;
    }
  }
`;

/** The page and its type. */
export const type = css`
  * {
    box-sizing: border-box;
  }
  body {
    margin: 0;
    background: var(--bg);
    color: var(--ink);
    font:
      15px/1.5 system-ui,
      -apple-system,
      'Segoe UI',
      Roboto,
      'Helvetica Neue',
      sans-serif;
    font-variant-numeric: tabular-nums;
    -webkit-text-size-adjust: 100%;
  }
  main {
    max-width: 1120px;
    margin: 0 auto;
    padding: 28px 20px 56px;
  }
  code {
    font:
      0.9em/1.4 ui-monospace,
      SFMono-Regular,
      Menlo,
      Consolas,
      monospace;
    overflow-wrap: anywhere;
  }
  h1 {
    font-size: 30px;
    line-height: 1.2;
    margin: 2px 0 10px;
    letter-spacing: -0.015em;
  }
  h1 .versions {
    font-weight: 400;
    color: var(--soft);
    white-space: nowrap;
  }
  h2 {
    font-size: 18px;
    margin: 0 0 12px;
    letter-spacing: -0.005em;
  }
  h3 {
    font-size: 15px;
    margin: 0 0 8px;
  }
  .kicker {
    margin: 0;
    color: var(--soft);
    font-size: 13px;
    letter-spacing: 0.02em;
  }
  .meta {
    color: var(--soft);
    font-size: 13px;
    margin: 6px 0 0;
  }
  .outcome {
    margin: 0;
    font-size: 15px;
    color: var(--soft);
  }
  .outcome b {
    display: inline-block;
    padding: 3px 12px;
    border-radius: 99px;
    background: var(--good);
    color: var(--on-strong);
  }
  .o-failed b,
  .o-aborted b {
    background: var(--bad);
  }
  .o-running b {
    background: var(--accent);
  }
  .o-rolled-back b {
    background: var(--warn);
  }

  footer {
    color: var(--soft);
    font-size: 13px;
    margin-top: 20px;
  }
`;

/** Narrow screens and paper. */
export const media = css`
  @media (max-width: 560px) {
    main {
      padding: 18px 12px 40px;
    }
    h1 {
      font-size: 24px;
    }
    h1 .versions {
      display: block;
      white-space: normal;
      font-size: 18px;
    }
    section {
      padding: 14px;
      border-radius: 10px;
    }
    .figures {
      grid-template-columns: 1fr 1fr;
      padding: 0;
      gap: 10px;
    }
    .tile .value {
      font-size: 22px;
    }
  }
  @media print {
    :root {
      --bg: #fff;
      --card: #fff;
    }
    body {
      font-size: 11px;
      -webkit-print-color-adjust: exact;
      print-color-adjust: exact;
    }
    main {
      max-width: none;
      padding: 0;
    }
    section {
      break-inside: avoid;
      padding: 10px 12px;
      margin-top: 10px;
    }
    .limits,
    section:has(tr:nth-child(9)) {
      break-inside: auto;
    }
    tr {
      break-inside: avoid;
    }
    .figures {
      grid-template-columns: repeat(auto-fit, minmax(110px, 1fr));
      padding: 0;
    }
    .tile .value {
      font-size: 20px;
    }
    .chart,
    .scroll {
      overflow: visible;
    }
    .chart-inner {
      min-width: 0;
    }
    table {
      font-size: 10px;
    }
    .chart-labels {
      background: none;
    }
  }
`;
