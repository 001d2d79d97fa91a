# make docs builds the site into build/site. It loads nothing from other sites.
site_name: Slipway
site_dir: build/site
use_directory_urls: false
theme:
  name: material
  font: false
  features: [navigation.top, search.highlight]
plugins: [search]
markdown_extensions:
  - tables
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}} # as GitHub names headings
  - pymdownx.highlight
  - pymdownx.superfences
extra_css: [site.css]
nav:
  - Overview: index.md
  - In an emergency: manual/emergency.md
  - Tutorial: [manual/install.md, manual/quickstart.md, manual/your-own-machines.md, manual/production.md]
  - Set up:
      - manual/ssh.md
      - manual/layouts.md
      - manual/firewalls.md
      - manual/zones.md
      - manual/offline.md
      - manual/ipv6.md
      - manual/arm64.md
      - manual/other-networks.md
      - manual/bare-metal.md
      - manual/from-kubeadm.md
      - manual/to-kubeadm.md
  - Run workloads:
      - manual/images.md
      - manual/volumes.md
      - manual/addresses.md
      - manual/manifests.md
      - manual/charts.md
      - manual/policies.md
      - manual/monitoring.md
      - manual/recipes.md
  - Change the cluster:
      - manual/day-two.md
      - manual/upgrades.md
      - manual/settings.md
      - manual/files.md
      - manual/control-planes.md
      - manual/maintenance.md
      - manual/new-addresses.md
      - manual/team.md
      - manual/ci.md
  - Secure it: [manual/access.md, manual/login.md, manual/certificates.md, manual/rotation.md, manual/cis.md]
  - Back up and repair:
      - manual/backup.md
      - manual/restore.md
      - manual/undelete.md
      - manual/etcd.md
      - manual/dead-machines.md
      - manual/troubleshooting.md
      - manual/doctor.md
      - manual/errors.md
  - Test it: [manual/lab.md, manual/vagrant.md, manual/drills.md, manual/conformance.md]
  - Explanations:
      - manual/addons.md
      - manual/network.md
      - manual/workloads.md
      - manual/security.md
      - manual/large-clusters.md
  - Design:
      - architecture.md
      - design/changes.md
      - design/by-hand-and-kubeadm.md
      - design/machines.md
      - design/network.md
      - design/etcd.md
      - design/backups.md
      - design/security.md
      - design/releases.md
      - design/testing.md
  - Reference:
      - spec.md
      - reference/attributes.md
      - reference/commands.md
      - reference/risks.md
      - reference/exit-codes.md
      - manual/limits.md
      - manual/distributions.md
      - manual/differences.md
      - compatibility.md
      - tested.md
      - results/tests.md
      - results/benchmarks.md
      - releasing.md
