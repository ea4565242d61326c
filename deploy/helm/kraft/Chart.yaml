# SPDX-License-Identifier: Apache-2.0
apiVersion: v2
name: kraft
description: A replicated log cluster that speaks Apache Kafka's protocol
type: application
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">= 1.25.0-0"
