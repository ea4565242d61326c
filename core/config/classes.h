// SPDX-License-Identifier: Apache-2.0
// The values that Kraft obeys in keys that may also name a Java plug-in, as lists.
#ifndef KRAFT_CONFIG_CLASSES_H
#define KRAFT_CONFIG_CLASSES_H

#define CLASS_RACK_AWARE_SELECTOR "org.apache.kafka.common.replica.RackAwareReplicaSelector"
#define CLASSES_OF_SELECTORS CLASS_RACK_AWARE_SELECTOR ",none" // the chart takes an empty value for unset
#define CLASSES_OF_ASSIGNORS                                                                                 \
    "uniform,range,org.apache.kafka.coordinator.group.assignor.UniformAssignor,"                             \
    "org.apache.kafka.coordinator.group.assignor.RangeAssignor"

#endif
