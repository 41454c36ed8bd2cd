name: A substitute for actions/cache, which finds nothing
inputs:
  path: { required: true }
  key: { required: true }
  restore-keys: {}
runs:
  using: composite
  steps: [{ run: "true", shell: sh }]
