import type { KindReport } from '../kind.js';
import type { InPlaceRunState } from '../../../../core/kinds/in-place-upgrade/types.js';
import { writePauseOf, describeWritePause } from '../../../../core/kinds/in-place-upgrade/kind.js';
import { section, paragraph } from '../../blocks.js';
import { capitalized } from '../../../../core/format.js';
import { tile } from '../../html/markup.js';
import { ms } from '../../format.js';
import { changedCluster } from '../../../../core/kinds/in-place-upgrade/cluster-changes.js';
import { renderClusterFile } from './cluster-file.js';

export const inPlaceReport: KindReport<InPlaceRunState> = {
  fields: (state) => ({ writePause: writePauseOf(state) }),
  present({ writePause }) {
    if (!writePause) return {};
    const { measuredMs = null, ...expected } = writePause;
    const title = 'Cutover write pause';
    return {
      sections: section(title, paragraph(capitalized(describeWritePause(writePause)))),
      tiles: tile(title, ms(measuredMs), describeWritePause(expected)),
    };
  },
  files(state) {
    const upgraded = changedCluster(state);
    return upgraded && { 'cluster.yaml': renderClusterFile(upgraded) };
  },
};
