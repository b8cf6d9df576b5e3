import { ApplicationFailure } from '@temporalio/common';

export const rejection = (subject: string): ApplicationFailure =>
  ApplicationFailure.nonRetryable(
    `rejected ${subject}: its signature is missing, invalid or already used. The embedded workers accept only the rollgate commands of the user who started them`,
    'USAGE',
    {
      remedy:
        'Use the rollgate command line as that user. Other Temporal clients and workers require a separate Temporal service.',
    },
  );
