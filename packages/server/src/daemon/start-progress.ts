import type { NodeStatus } from "../core/node/index.ts";

const INTERVAL_MS = 2_000;

/** How far a node that is not ready yet has come in fetching its data, summed over its replicas. */
export interface StartProgress {
  readonly receivedBytes: number;
  readonly entriesBehind: number;
  /** The entries that replicas have applied while they were behind. */
  readonly entriesApplied?: number;
}

/** Waits until the node is ready, and reports each change of its progress meanwhile. */
export async function followStart(
  node: { readonly ready: Promise<unknown>; status(): Pick<NodeStatus, "groups"> },
  report: (progress: StartProgress) => Promise<void>,
): Promise<void> {
  let last: StartProgress = { receivedBytes: 0, entriesBehind: 0 };
  let appliedBefore = new Map<number, number>();
  let reporting: Promise<void> | undefined;
  const timer = setInterval(() => {
    if (reporting !== undefined) return;
    const { groups } = node.status();
    const receivedBytes = groups.reduce((sum, group) => sum + (group.receivedBytes ?? 0), 0);
    const entriesBehind = groups.reduce((sum, { behind }) => sum + behind, 0);
    const lagging = groups.filter(({ behind }) => behind > 0);
    const advance = lagging.reduce(
      (sum, { group, applied }) => sum + applied - (appliedBefore.get(group) ?? applied),
      0,
    );
    appliedBefore = new Map<number, number>(lagging.map(({ group, applied }) => [group, applied]));
    if (advance === 0 && receivedBytes === last.receivedBytes && entriesBehind === last.entriesBehind) return;
    last = { receivedBytes, entriesBehind, entriesApplied: (last.entriesApplied ?? 0) + advance };
    reporting = report(last).finally(() => {
      reporting = undefined;
    });
  }, INTERVAL_MS).unref();
  await node.ready.finally(() => clearInterval(timer));
  await reporting;
}
