name: Result of the trial
description: Report how the trial on the official StarRocks images has ended, whether it has passed or not.
title: 'Trial: '
body:
  - type: markdown
    attributes:
      value: |
        The trial needs one Linux machine with Docker and root. `test/docs/real-starrocks.md` says what it does. Run it in a clone:

        ```sh
        npm ci && sudo env "PATH=$PATH" npm run test:real -- trial
        ```
  - type: dropdown
    id: outcome
    attributes:
      label: How did the trial end?
      options:
        - All steps passed
        - A step failed
        - It stopped before the first step
    validations:
      required: true
  - type: dropdown
    id: story
    attributes:
      label: Which trial did you run?
      options:
        - trial
        - trial --object-storage
    validations:
      required: true
  - type: textarea
    id: result
    attributes:
      label: The last lines of the output
      description: They have the versions, the digests of the images, and the result of each step.
      render: text
    validations:
      required: true
  - type: textarea
    id: details
    attributes:
      label: Logs, and anything unusual about the machine
      description: After a failure, the command names a folder with the masked logs of the nodes. Read them, and attach them as a zip file.
