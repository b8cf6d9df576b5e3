import type { PodSet, PodDescription, SystemDiscovery } from '../discovery.js';

const describePods = (set: PodSet): PodDescription => ({
  settings: { adapter: ['/usr/local/bin/adapter'], process: set.container },
  addresses: set.pods.map((pod) => `${set.hostOf(pod)}:${set.firstPort ?? 80}`),
  todos: [
    `rollgate has no built-in support for ${set.image}. Set settings.adapter to the path of an adapter in the worker's pod, and check the port in each address. See docs/your-own-service.md.`,
  ],
});

export const programDiscovery: SystemDiscovery = { images: [], describePods };
