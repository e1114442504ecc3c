import { pipelineOrderOf } from "sherd/core/replication/cluster";
import type { SimHost } from "../node/index.ts";
import type { World } from "../world/index.ts";

const STEP_MS = [50, 600] as const;
const SATURATION_PROBABILITY = 0.04;

/**
 * Keeps changing the cluster's `ordered-pipelines` and `paged-scans`. Now and then
 * it tells a node that the coordinator is saturated, which the few clients of a run could not cause.
 */
export function changeOrderModes(world: World, hosts: readonly SimHost[], hasEnded: () => boolean): void {
  const random = world.random.stream("order operator");
  const step = (): void => {
    if (hasEnded()) return;
    const { node, process } = random.pick(hosts);
    if (node?.map.coordinator !== undefined) {
      const isBySlot = pipelineOrderOf(node.map) === "slot";
      if (isBySlot) world.coverage.count("ordered-pipelines slot for the cluster");
      const orderedPipelines = isBySlot ? random.chance(0.2) : "slot";
      // The next step looks at the map, so the reply does not matter.
      process?.run(() => node.changeSettings({ orderedPipelines }, () => {}));
      process?.run(() => node.changeSettings({ pagedScans: random.chance(0.7) }, () => {}));
      if (random.chance(SATURATION_PROBABILITY)) process?.run(() => node.components.saturation.onReport());
    }
    world.after(random.between(...STEP_MS), step);
  };
  step();
}
