apiVersion: v2
name: rollgate-worker
description: Workers that run rollgate's rolling upgrades and restarts
version: 0.3.0
appVersion: 0.3.0
