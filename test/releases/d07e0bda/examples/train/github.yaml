# Save this file as .github/workflows/train.yaml in the repository that contains train.yaml and clusters/.
# The workflow posts the plan as a pull request comment and starts or updates the train on merge.
# It does not wait for the train to finish, which can take weeks.
# To start the next train, change the name in train.yaml.
# Workers that run with --clusters must receive changed cluster files first. See docs/security.md#worker-inventory.
# The runner only needs access to Temporal. The workers connect to the databases and resolve secrets.
name: release train
on:
  pull_request:
    paths: [train.yaml, 'clusters/**']
  push:
    branches: [main]
    paths: [train.yaml, 'clusters/**']
env:
  TEMPORAL_ADDRESS: ${{ vars.TEMPORAL_ADDRESS }}
  TEMPORAL_NAMESPACE: ${{ vars.TEMPORAL_NAMESPACE }}
  ROLLGATE_PACKAGE: ${{ vars.ROLLGATE_PACKAGE }} # URL of the rollgate-<version>.tgz that your workers run
jobs:
  plan:
    # Skip pull requests from forks, because planning executes commands from cluster files on the workers.
    if: github.event_name == 'pull_request' && github.event.pull_request.head.repo.full_name == github.repository
    runs-on: ubuntu-latest
    permissions: { contents: read, pull-requests: write }
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: 26 }
      - name: Install rollgate
        run: |
          curl --fail --silent --show-error --location --output "$RUNNER_TEMP/rollgate.tgz" "$ROLLGATE_PACKAGE"
          npm install -g --ignore-scripts "$RUNNER_TEMP/rollgate.tgz"
      - env:
          TEMPORAL_API_KEY: ${{ secrets.TEMPORAL_API_KEY }}
          GH_TOKEN: ${{ github.token }}
          NUMBER: ${{ github.event.pull_request.number }}
        run: |
          code=0
          rollgate plan -f train.yaml -f clusters/ > plan.txt 2>&1 || code=$?
          cat plan.txt
          # Indent the plan to render it as a code block, and truncate it to fit GitHub's comment size limit.
          sed 's/^/    /' plan.txt | head -c 60000 > comment.md
          gh pr comment "$NUMBER" --body-file comment.md
          # Exit code 10 means that every cluster is already on the target version.
          [ "$code" = 0 ] || [ "$code" = 10 ]
  apply:
    if: github.event_name == 'push'
    runs-on: ubuntu-latest
    # A newer job cancels one that is still queued. If the canceled job was to start a train, run it again.
    concurrency: release-train
    permissions: { contents: read }
    steps:
      - uses: actions/checkout@v4
        # Use the latest commit, so that a delayed or repeated job cannot restore old documents.
        with: { ref: main, fetch-depth: 0 }
      - uses: actions/setup-node@v4
        with: { node-version: 26 }
      - name: Install rollgate
        run: |
          curl --fail --silent --show-error --location --output "$RUNNER_TEMP/rollgate.tgz" "$ROLLGATE_PACKAGE"
          npm install -g --ignore-scripts "$RUNNER_TEMP/rollgate.tgz"
      - env:
          TEMPORAL_API_KEY: ${{ secrets.TEMPORAL_API_KEY }}
          BEFORE: ${{ github.event.before }}
        run: |
          code=0
          rollgate train update -f train.yaml -f clusters/ --ignore-finished \
            --by "$GITHUB_ACTOR" --reason "commit $(git rev-parse HEAD)" || code=$?
          # Exit code 6 means that Temporal has no train with this name. The train may have finished before the
          # namespace's retention period, so only a change to train.yaml starts it.
          [ "$code" = 6 ] || exit "$code"
          changed=$(git diff --name-only "$BEFORE" HEAD -- train.yaml)
          if [ -n "$changed" ]; then
            rollgate start -f train.yaml -f clusters/
          else
            echo 'No train is in progress. To start one, run: rollgate start -f train.yaml -f clusters/'
          fi
