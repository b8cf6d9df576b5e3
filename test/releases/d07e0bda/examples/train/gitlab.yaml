# Save this file as .gitlab-ci.yml in the repository that contains train.yaml and clusters/.
# The pipeline posts the plan as a merge request comment and starts or updates the train on merge.
# It does not wait for the train to finish, which can take weeks.
# To start the next train, change the name in train.yaml.
# Workers that run with --clusters must receive changed cluster files first. See docs/security.md#worker-inventory.
# The runner only needs access to Temporal. The workers connect to the databases and resolve secrets.
# Planning executes commands from cluster files on the workers, so run this pipeline only for trusted authors.
#
# Set these CI/CD variables in the project:
#   TEMPORAL_ADDRESS, TEMPORAL_NAMESPACE, TEMPORAL_API_KEY
#   COMMENT_TOKEN: an access token with the api scope
#   ROLLGATE_PACKAGE: the URL of the rollgate-<version>.tgz that your workers run
default:
  image: node:26
  before_script:
    - curl --fail --silent --show-error --location --output /tmp/rollgate.tgz "$ROLLGATE_PACKAGE"
    - npm install -g --ignore-scripts /tmp/rollgate.tgz

plan:
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
      changes: [train.yaml, 'clusters/**/*']
  script:
    - |
      code=0
      rollgate plan -f train.yaml -f clusters/ > plan.txt 2>&1 || code=$?
      cat plan.txt
      # Indent the plan to render it as a code block.
      { printf 'rollgate plan:\n\n'; sed 's/^/    /' plan.txt; } > comment.md
      curl --fail --silent --show-error --output /dev/null --header "PRIVATE-TOKEN: $COMMENT_TOKEN" \
        --data-urlencode body@comment.md \
        "$CI_API_V4_URL/projects/$CI_PROJECT_ID/merge_requests/$CI_MERGE_REQUEST_IID/notes"
      # Exit code 10 means that every cluster is already on the target version.
      [ "$code" = 0 ] || [ "$code" = 10 ] || exit "$code"

apply:
  resource_group: release-train
  variables: { GIT_DEPTH: '0' }
  rules:
    - if: $CI_PIPELINE_SOURCE == "push" && $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
      changes: [train.yaml, 'clusters/**/*']
  script:
    - |
      # Use the latest commit, so that a delayed or repeated job cannot restore old documents.
      git fetch --quiet origin "$CI_DEFAULT_BRANCH"
      git checkout --quiet FETCH_HEAD
      code=0
      rollgate train update -f train.yaml -f clusters/ --ignore-finished \
        --by "$GITLAB_USER_LOGIN" --reason "commit $(git rev-parse HEAD)" || code=$?
      # Exit code 6 means that Temporal has no train with this name. The train may have finished before the
      # namespace's retention period, so only a change to train.yaml starts it.
      [ "$code" = 6 ] || exit "$code"
      changed=$(git diff --name-only "$CI_COMMIT_BEFORE_SHA" HEAD -- train.yaml)
      if [ -n "$changed" ]; then
        rollgate start -f train.yaml -f clusters/
      else
        echo 'No train is in progress. To start one, run: rollgate start -f train.yaml -f clusters/'
      fi
