import { type BaseManifest, type Doubt, doubtsAbout, isCurable } from "../../core/archive/index.ts";
import type { GroupId, SherdError } from "../../core/base/index.ts";
import type { ClusterMap } from "../../core/replication/cluster/index.ts";
import { asDamage } from "./frames.ts";
import { PresenceCheck } from "./presence.ts";
import type { Timeline } from "./timeline.ts";

/** What the archiver knows about the base on which the newest restorable time depends. */
export class NewestBase {
  readonly manifest: BaseManifest;
  /** Whether the latest check has found its objects and the log after it. "lost" is final. */
  presence: "unknown" | "present" | "lost" = "unknown";
  /** Whether it may have wrong values that a new base would not have. It is undefined before the first `review`. */
  hasCurableDoubt: boolean | undefined;
  readonly #check: PresenceCheck;
  /** A doubt outlasts the acknowledgement of its mismatch. */
  readonly #doubts: Map<GroupId, Doubt>;

  constructor(timeline: Timeline, manifest: BaseManifest, doubts: readonly Doubt[] = []) {
    this.manifest = manifest;
    this.#check = new PresenceCheck(timeline, manifest);
    this.#doubts = new Map(doubts.map((doubt) => [doubt.group, doubt]));
  }

  static async of(timeline: Timeline): Promise<NewestBase | undefined> {
    const manifest = (await timeline.bases()).at(-1);
    return manifest && new NewestBase(timeline, manifest, await timeline.doubts(manifest));
  }

  review(map: ClusterMap): void {
    for (const doubt of doubtsAbout(this.manifest, map)) this.#doubts.set(doubt.group, doubt);
    this.hasCurableDoubt = [...this.#doubts.values()].some((doubt) => isCurable(doubt, this.manifest, map));
  }

  /** Returns the error that names a lost object. It throws if the store does not answer. */
  async findLoss(lastSegment: number, signal: AbortSignal): Promise<SherdError | undefined> {
    let isPresent = false;
    try {
      await this.#check.run(lastSegment, signal);
      isPresent = true;
      return undefined;
    } catch (error) {
      return asDamage(error);
    } finally {
      if (this.presence !== "lost") this.presence = isPresent ? "present" : "unknown";
    }
  }
}
