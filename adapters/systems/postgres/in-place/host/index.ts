export { checkHosts } from './check.js';
export { checkConfiguration, copyConfiguration } from './configuration.js';
export { upgradedCluster } from './definition.js';
export { installNewVersion } from './install.js';
export { locateNode, type UpgradeNode } from './locate.js';
export { discardHost, refreshUnits, startAtBoot, switchToNew, switchToOld } from './switch.js';
