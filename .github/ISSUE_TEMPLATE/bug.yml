# SPDX-License-Identifier: Apache-2.0
name: Bug report
description: Kraft does something wrong, or its manual says something wrong.
body:
  - type: markdown
    attributes:
      value: Do not report a vulnerability here. SECURITY.md says how to report one privately.
  - type: textarea
    id: fault
    attributes:
      label: What happened?
      description: Give the steps, what you expected and what you saw. Name your clients and their versions.
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: Version and installation
      description: The output of `kraft-server --version`, and whether you use the image, the chart, the package, the tarball or a build of your own.
    validations:
      required: true
  - type: textarea
    id: diagnostics
    attributes:
      label: Diagnostics
      description: >-
        Run `kraft-admin diagnostics > diagnostics.json` while the fault lasts, and attach the file.
        It names hosts, topics, groups and users, but has no records or passwords. If no node answers, say so.
  - type: textarea
    id: log
    attributes:
      label: Log
      description: The nodes' log lines from the time of the fault. For a failure of the simulator, its whole report.
      render: text
