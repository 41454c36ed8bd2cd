# Copy this file to .github/workflows/maintenance.yml, and set up .berth-version as berth.yml describes.
#
# Create the environment "machines", and restrict it to the main branch, because its key is root on all servers.
# Give it the secret SSH_KEY, and set host_key in each machine block.
name: maintenance

on:
  schedule:
    - cron: "40 3 * * 2" # reboot the machines whose updates need it
    - cron: "40 4 1 * *" # rebuild the images on their newest base images

permissions:
  contents: read

concurrency: maintenance

jobs:
  maintain:
    runs-on: ubuntu-latest
    environment: machines
    env:
      BERTH_INPUT: "0"
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 }
      - uses: actions/setup-go@v6
        with: { go-version: "1.27", cache-dependency-path: .berth-version }
      - name: Install berth
        run: GOTOOLCHAIN=auto go install "github.com/berthdev/berth/cmd/berth@$(cat .berth-version)"
      - name: Install the SSH key
        env:
          SSH_KEY: ${{ secrets.SSH_KEY }}
        run: umask 077 && mkdir -p ~/.ssh && printf '%s\n' "$SSH_KEY" >~/.ssh/id_ed25519
      - name: Stop if the machines have changes that a person should apply
        run: berth -C machines plan --detailed-exitcode
      # This fails if a reboot would pause a workload, such as a single database. To accept that, add --allow-outage to both commands.
      - name: Reboot
        if: github.event.schedule == '40 3 * * 2'
        run: |
          berth -C machines plan --reboot needed --out reboot.berth
          berth apply reboot.berth
      # The first command logs the job in, and the trap revokes that login.
      - name: Rebuild
        if: github.event.schedule == '40 4 1 * *'
        run: |
          USER=maintenance berth -C machines apply --auto-approve
          trap 'berth cert revoke maintenance' EXIT
          berth apply --rebuild --auto-approve
