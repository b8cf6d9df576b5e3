import { css } from '../markup.js';

/** The page of a release train. */
export const train = css`
  .t-done {
    --span: var(--complete);
  }
  .t-running {
    --span: var(--upgrading);
  }
  .t-failed,
  .t-halt {
    --span: var(--failed);
  }
  .t-approval {
    --span: var(--milestone);
  }
  .t-blocked {
    --span: var(--drained);
  }
  .t-metric {
    --span: var(--soft);
  }
  .t-pause {
    --span: var(--draining);
  }
  .t-window {
    --span: var(--rate);
  }
  .t-soak {
    --span: var(--rejoining);
  }
  rect[class^='t-'] {
    fill: var(--span);
  }
  i[class^='t-'] {
    background: var(--span);
  }
  rect.across {
    opacity: 0.16;
  }
  svg text.heading {
    font-weight: 600;
  }
  .notice p + p {
    margin-top: 6px;
  }
  details + details {
    margin-top: 12px;
  }
`;
