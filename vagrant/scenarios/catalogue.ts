/** All scenarios, in the order in which they run. */

import { adopt } from './adopt.ts';
import { arrayFailover } from './array-failover.ts';
import { attachAndDetach } from './attach.ts';
import { coldStart } from './cold-start.ts';
import { failover } from './failover.ts';
import { fastDisks } from './fast-disks.ts';
import { fsck } from './fsck.ts';
import { full } from './full.ts';
import { grow } from './grow.ts';
import { habits } from './habits.ts';
import { hammer } from './hammer.ts';
import { hba } from './hba.ts';
import { heavyWrites } from './heavy-writes.ts';
import { images } from './images.ts';
import { joinAndLeave } from './join.ts';
import { killImages } from './kill-images.ts';
import { killBetweenSteps } from './kill-sr-calls.ts';
import { live } from './live.ts';
import { manyLosses } from './many-losses.ts';
import { neighbours } from './neighbours.ts';
import { twoNetworks } from './networks.ts';
import { nightly } from './nightly.ts';
import { powerCut } from './power-cut.ts';
import { powerOff } from './power-off.ts';
import { probe } from './probe.ts';
import { race } from './race.ts';
import { refusedFlush } from './refused-flush.ts';
import { report } from './report.ts';
import { rollingUpgrade } from './rolling-upgrade.ts';
import type { Scenario } from './scenario.ts';
import { share } from './share.ts';
import { sparseRaw } from './sparse-raw.ts';
import { storageFence } from './storage-fence.ts';
import { switchRestart } from './switch-restart.ts';
import { targetAway } from './target-away.ts';
import { upgrade } from './upgrade.ts';
import { ups } from './ups.ts';
import { validate } from './validate.ts';
import { writeCache } from './write-cache.ts';
import { xen } from './xen.ts';

export const catalogue: readonly Scenario[] = [
  probe,
  share,
  hammer,
  powerCut,
  targetAway,
  grow,
  attachAndDetach,
  killBetweenSteps,
  powerOff,
  images,
  killImages,
  live,
  xen,
  race,
  full,
  upgrade,
  storageFence,
  joinAndLeave,
  adopt,
  failover,
  twoNetworks,
  arrayFailover,
  manyLosses,
  hba,
  habits,
  neighbours,
  switchRestart,
  ups,
  coldStart,
  heavyWrites,
  nightly,
  writeCache,
  fsck,
  validate,
  report,
  fastDisks,
  // These come last, because their failures leave reserved LUNs, or the old package.
  refusedFlush,
  sparseRaw,
  rollingUpgrade,
];
