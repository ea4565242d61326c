# SPDX-License-Identifier: Apache-2.0
"""Conversations recorded from Apache Kafka, changed where Kraft answers differently on purpose."""
import os

KAFKAS_DEFAULTS = {'default.replication.factor': 1, 'min.insync.replicas': 1}  # with which they were recorded


def with_errors(scenarios, directory, changes):
    """Copies of the files. `changes` maps (scenario, line number) to Kafka's error code and Kraft's."""
    copies = []
    for path in scenarios:
        with open(path) as f:
            lines = f.readlines()
        for (name, number), (kafka, kraft) in changes.items():
            if os.path.basename(path) == f'{name}.jsonl':
                assert f'"errorCode":{kafka}' in lines[number - 1], f'{path}:{number} has changed'
                lines[number - 1] = lines[number - 1].replace(f'"errorCode":{kafka}', f'"errorCode":{kraft}')
        copies.append(directory / os.path.basename(path))
        copies[-1].write_text(''.join(lines))
    return copies
