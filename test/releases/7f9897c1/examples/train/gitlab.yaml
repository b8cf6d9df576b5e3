# .gitlab-ci.yml of the repository that has train.yaml and clusters/.
# The plan is a comment on the merge request, and the merge starts the train. No job waits for it: a train takes weeks.
# The runner needs Temporal alone; the workers reach the databases, and resolve their secrets.
# A plan runs the commands that Cluster documents name, on the workers: run it only for people whom you trust with that.
#
# Variables of the project: TEMPORAL_ADDRESS, TEMPORAL_NAMESPACE, TEMPORAL_API_KEY; COMMENT_TOKEN, an access token with the
# scope api; ROLLGATE_PACKAGE, the address of rollgate-<version>.tgz as your workers have it.
default:
  image: node:22
  before_script:
    - npm install -g --ignore-scripts "$ROLLGATE_PACKAGE"

plan:
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
      changes: [train.yaml, 'clusters/**/*']
  script:
    - |
      code=0
      rollgate plan -f train.yaml -f clusters/ > plan.txt 2>&1 || code=$?
      cat plan.txt
      # Indented, it is code whatever it holds.
      { printf 'rollgate plan:\n\n'; sed 's/^/    /' plan.txt; } > comment.md
      curl --fail --silent --show-error --output /dev/null --header "PRIVATE-TOKEN: $COMMENT_TOKEN" \
        --data-urlencode body@comment.md \
        "$CI_API_V4_URL/projects/$CI_PROJECT_ID/merge_requests/$CI_MERGE_REQUEST_IID/notes"
      # 10: every cluster is on the target.
      [ "$code" = 0 ] || [ "$code" = 10 ] || exit "$code"

start:
  resource_group: release-train
  rules:
    - if: $CI_PIPELINE_SOURCE == "push" && $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
      changes: [train.yaml]
  script:
    - |
      code=0
      rollgate start -f train.yaml -f clusters/ || code=$?
      # 6: a train of this name is in progress. It gets the new documents.
      [ "$code" = 6 ] || exit "$code"
      rollgate train update -f train.yaml -f clusters/ --by "$GITLAB_USER_LOGIN" --reason "commit $CI_COMMIT_SHA"
