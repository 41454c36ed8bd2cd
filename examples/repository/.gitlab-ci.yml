default:
  image: golang:1.26.6
  id_tokens:
    STAGING_ID_TOKEN: { aud: berth-staging }
    PRODUCTION_ID_TOKEN: { aud: berth-production }
  before_script:
    - GOTOOLCHAIN=auto go install "github.com/berthdev/berth/cmd/berth@$(cat .berth-version)"

variables:
  GIT_DEPTH: "0"
  NUMBER: $CI_MERGE_REQUEST_IID

plan:
  stage: test
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
  script:
    - apt-get update -qq && apt-get install -qq jq
    - ci/plan.sh
  after_script:
    - ci/gitlab.sh comment
  artifacts: { when: always, expose_as: Plan, paths: [plan.md] }

preview:
  stage: deploy
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
  resource_group: pr-$CI_MERGE_REQUEST_IID
  environment: { name: preview/$CI_MERGE_REQUEST_IID, on_stop: close }
  script:
    - ci/login.sh staging preview
    - >-
      berth apply --all stacks --environment "pr-$NUMBER" --var-file environments/preview.hclvars
      --var "env=pr-$NUMBER" --auto-approve --timeout 30m
    - berth output --all --environment "pr-$NUMBER"

# GitLab starts this job when the merge request is merged or closed. Its branch may be gone by
# then, so the job clones main.
close:
  stage: deploy
  needs: []
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
      when: manual
      allow_failure: true
  resource_group: pr-$CI_MERGE_REQUEST_IID
  environment: { name: preview/$CI_MERGE_REQUEST_IID, action: stop }
  variables: { GIT_STRATEGY: empty }
  before_script:
    - git clone --depth 1 --branch main "$CI_REPOSITORY_URL" .
    - GOTOOLCHAIN=auto go install "github.com/berthdev/berth/cmd/berth@$(cat .berth-version)"
  script:
    - ci/login.sh staging preview
    - berth destroy --environment "pr-$NUMBER" --destroy-data --auto-approve

staging:
  stage: deploy
  rules:
    - if: $CI_PIPELINE_SOURCE == "push" && $CI_COMMIT_BRANCH == "main"
  resource_group: staging
  environment: staging
  script:
    - ci/login.sh staging deploy
    - >-
      berth apply --all stacks --environment staging --var-file environments/staging.hclvars
      --release-into release.json --auto-approve --if-latest origin/main --timeout 30m
    - ci/promote.sh ci/gitlab.sh

production:
  stage: deploy
  rules:
    - if: $CI_PIPELINE_SOURCE == "push" && $CI_COMMIT_BRANCH == "main"
  resource_group: production
  environment: production
  script:
    - ci/login.sh production deploy
    - >-
      ci/if-promoted.sh
      berth apply --all stacks --environment production --var-file environments/production.hclvars
      --release environments/production.json --auto-approve --if-latest origin/main --timeout 30m

drift-production:
  stage: test
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  script:
    - ci/login.sh production drift
    - >-
      ci/if-promoted.sh
      berth plan --all stacks --environment production --var-file environments/production.hclvars
      --release environments/production.json --detailed-exitcode

drift-staging:
  stage: test
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  script:
    - ci/login.sh staging drift
    - berth plan --all stacks --environment staging --var-file environments/staging.hclvars --detailed-exitcode
