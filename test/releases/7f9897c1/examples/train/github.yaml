# .github/workflows/train.yaml of the repository that has train.yaml and clusters/.
# The plan is a comment on the pull request, and the merge starts the train. No job waits for it: a train takes weeks.
# The runner needs Temporal alone; the workers reach the databases, and resolve their secrets.
name: release train
on:
  pull_request:
    paths: [train.yaml, 'clusters/**']
  push:
    branches: [main]
    paths: [train.yaml]
env:
  TEMPORAL_ADDRESS: ${{ vars.TEMPORAL_ADDRESS }}
  TEMPORAL_NAMESPACE: ${{ vars.TEMPORAL_NAMESPACE }}
  ROLLGATE_PACKAGE: ${{ vars.ROLLGATE_PACKAGE }} # the address of rollgate-<version>.tgz, as your workers have it
jobs:
  plan:
    # A plan runs the commands that Cluster documents name, on the workers: not for pull requests of forks.
    if: github.event_name == 'pull_request' && github.event.pull_request.head.repo.full_name == github.repository
    runs-on: ubuntu-latest
    permissions: { contents: read, pull-requests: write }
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: 22 }
      - run: npm install -g --ignore-scripts "$ROLLGATE_PACKAGE"
      - env:
          TEMPORAL_API_KEY: ${{ secrets.TEMPORAL_API_KEY }}
          GH_TOKEN: ${{ github.token }}
          NUMBER: ${{ github.event.pull_request.number }}
        run: |
          code=0
          rollgate plan -f train.yaml -f clusters/ > plan.txt 2>&1 || code=$?
          cat plan.txt
          # Indented, it is code whatever it holds. A comment has a limit, and what matters most comes first.
          sed 's/^/    /' plan.txt | head -c 60000 > comment.md
          gh pr comment "$NUMBER" --body-file comment.md
          # 10: every cluster is on the target.
          [ "$code" = 0 ] || [ "$code" = 10 ]
  start:
    if: github.event_name == 'push'
    runs-on: ubuntu-latest
    concurrency: release-train
    permissions: { contents: read }
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: 22 }
      - run: npm install -g --ignore-scripts "$ROLLGATE_PACKAGE"
      - env:
          TEMPORAL_API_KEY: ${{ secrets.TEMPORAL_API_KEY }}
        run: |
          code=0
          rollgate start -f train.yaml -f clusters/ || code=$?
          # 6: a train of this name is in progress. It gets the new documents.
          [ "$code" = 6 ] || exit "$code"
          rollgate train update -f train.yaml -f clusters/ --by "$GITHUB_ACTOR" --reason "commit $GITHUB_SHA"
