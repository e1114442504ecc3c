import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { onTestFinished, vi } from "vitest";
import { type LogRun, writeRun } from "../../../core/archive/index.ts";
import { RecordedCluster } from "../../../core/archive/testing/recorded-cluster.ts";
import { ByteWriter } from "../../../core/base/index.ts";
import { encodeFrame, encodeObject, SIGNATURE } from "../../archive/frames.ts";
import { newBaseId, Timeline } from "../../archive/timeline.ts";
import { type ObjectStore, openObjectStore } from "../../objects/index.ts";

export interface RecordedArchive {
  readonly cluster: RecordedCluster;
  readonly objects: ObjectStore;
  readonly timeline: Timeline;
  readonly baseId: string;
  readonly firstRuns: readonly LogRun[];
  readonly put: (name: string, value: object) => Promise<unknown>;
  /** Writes the cluster's new entries as a further segment, which lists these groups. */
  readonly store: (groups?: number[]) => Promise<void>;
  /** Makes a mirror read the head and the listings again. */
  readonly wait: () => void;
}

/** Archives a cluster whose first segment has `a = 0`. */
export async function recordedArchive(skewsMs: readonly number[] = []): Promise<RecordedArchive> {
  const path = mkdtempSync(join(tmpdir(), "sherd-archive-"));
  vi.stubEnv("TMPDIR", path);
  const [cluster, objects] = [new RecordedCluster(skewsMs), await openObjectStore(path)];
  const [timeline, id] = [new Timeline(objects, 1), newBaseId(1)];
  const put = async (name: string, value: object, ...more: Uint8Array[]) =>
    objects.put(name, await encodeObject(value, ...more));
  // The test cluster's map cannot be encoded.
  vi.spyOn(Timeline.prototype, "mapOf").mockImplementation(() => cluster.map);
  const now = performance.now.bind(performance);
  let [number, skippedMs] = [0, 0];
  vi.spyOn(performance, "now").mockImplementation(() => now() + skippedMs);
  onTestFinished(() => {
    vi.restoreAllMocks();
    vi.unstubAllEnvs();
    rmSync(path, { recursive: true });
  });
  const store = async (ids = [1, 2, 3, 4]) => {
    const [runs, confirmedMs] = [new ByteWriter(), cluster.clock.nowMs];
    for (const run of cluster.runs.splice(0)) writeRun(runs, run);
    const positions = ids.map((group) => ({ group, timeMs: 0, confirmedMs }));
    const state = {
      history: { cluster: "one", recovery: 0, skip: 0 },
      positions,
      lastGroup: 4,
      restorableToMs: confirmedMs,
    };
    number += 1;
    await put(
      timeline.segmentName(number),
      { number, id: `${number}`, previousId: `${number - 1}`, state, markers: [] },
      runs.view(),
    );
  };
  const groups = [];
  for (const { chunks, ...rows } of cluster.base) {
    const frames = await Promise.all(chunks.map(encodeFrame));
    await objects.put(timeline.rowsName(id, rows.group), Buffer.concat([SIGNATURE, ...frames]));
    groups.push({ ...rows, bytes: Buffer.concat(chunks).length, checksum: crc32(Buffer.concat(chunks)) });
  }
  const fromMs = cluster.clock.nowMs;
  await put(timeline.manifestName(id), { id, groups, fromMs, firstSegment: 1, previousId: "0", lastSegment: 1 });
  cluster.direct(`set a 0 pxat ${fromMs + 1}`);
  const firstRuns = [...cluster.runs];
  await store();
  const wait = () => void (skippedMs += 5_000);
  return { cluster, objects, timeline, baseId: id, firstRuns, put, store, wait };
}
