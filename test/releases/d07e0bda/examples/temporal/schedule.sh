#!/bin/sh
temporal schedule create --schedule-id patch-orders --cron '0 3 * * TUE' \
  --type rollingUpgrade --task-queue rollgate --workflow-id patch-orders \
  --input '{ "cluster": "orders", "to": "17.10", "onFailure": "rollback" }'
