/** All scenarios, in the order in which they run. */
import { probe } from './a-probe.ts';
import { share } from './b-share.ts';
import { hammer } from './c-hammer.ts';
import { coldStart } from './cold-start.ts';
import { powerCut } from './d-power-cut.ts';
import { targetAway } from './e-target-away.ts';
import { grow } from './f-grow.ts';
import { fsck } from './fsck.ts';
import { attachAndDetach } from './g-attach.ts';
import { killBetweenSteps } from './h-kill.ts';
import { powerOff } from './i-power-off.ts';
import { images } from './j-images.ts';
import { killImages } from './k-kill-images.ts';
import { live } from './l-live.ts';
import { xen } from './m-xen.ts';
import { race } from './n-race.ts';
import { nightly } from './nightly.ts';
import { full } from './o-full.ts';
import { upgrade } from './p-upgrade.ts';
import { storageFence } from './q-storage-fence.ts';
import { joinAndLeave } from './r-join.ts';
import { adopt } from './s-adopt.ts';
import type { Scenario } from './scenario.ts';
import { switchRestart } from './switch-restart.ts';
import { failover } from './t-failover.ts';
import { twoNetworks } from './u-networks.ts';
import { ups } from './ups.ts';
import { arrayFailover } from './v-array-failover.ts';
import { validate } from './validate.ts';
import { manyLosses } from './w-many-losses.ts';
import { writeCache } from './write-cache.ts';
import { hba } from './x-hba.ts';
import { habits } from './y-habits.ts';
import { neighbours } from './z-neighbours.ts';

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
  nightly,
  writeCache,
  fsck,
  validate,
];
