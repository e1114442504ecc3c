import type { NodeStatus } from "../core/node/index.ts";

const INTERVAL_MS = 2_000;

/** How far a node that is not ready yet has come in fetching its data, summed over its replicas. */
export interface StartProgress {
  readonly receivedBytes: number;
  readonly entriesBehind: number;
  /** The entries that replicas have applied while they were behind. */
  readonly entriesApplied?: number;
  /** The steps that the builds of indexes have taken, while one is running. */
  readonly scanSteps?: number;
}

/** Waits until the node is ready, and reports each change of its progress meanwhile. */
export async function followStart(
  node: { readonly ready: Promise<unknown>; status(): Pick<NodeStatus, "groups" | "indexes"> },
  report: (progress: StartProgress) => Promise<void>,
): Promise<void> {
  let last: StartProgress = { receivedBytes: 0, entriesBehind: 0 };
  let appliedBefore = new Map<number, number>();
  let reporting: Promise<void> | undefined;
  const timer = setInterval(() => {
    if (reporting !== undefined) return;
    const { groups, indexes = [] } = node.status();
    const scanSteps = indexes.reduce((sum, index) => sum + (index.building > 0 ? index.scanSteps : 0), 0);
    const receivedBytes = groups.reduce((sum, group) => sum + (group.receivedBytes ?? 0), 0);
    const entriesBehind = groups.reduce((sum, { behind }) => sum + behind, 0);
    const lagging = groups.filter(({ behind }) => behind > 0);
    const advance = lagging.reduce(
      (sum, { group, applied }) => sum + applied - (appliedBefore.get(group) ?? applied),
      0,
    );
    appliedBefore = new Map<number, number>(lagging.map(({ group, applied }) => [group, applied]));
    const isSame = receivedBytes === last.receivedBytes && entriesBehind === last.entriesBehind;
    if (advance === 0 && isSame && scanSteps === (last.scanSteps ?? 0)) return;
    const entriesApplied = (last.entriesApplied ?? 0) + advance;
    last = { receivedBytes, entriesBehind, entriesApplied, ...(scanSteps > 0 && { scanSteps }) };
    reporting = report(last).finally(() => {
      reporting = undefined;
    });
  }, INTERVAL_MS).unref();
  await node.ready.finally(() => clearInterval(timer));
  await reporting;
}
