import { setTimeout as sleep } from "node:timers/promises";
import {
  type LogPosition,
  type LogRun,
  type MirroredSegment,
  Rounds,
  type RoundsState,
} from "../../core/archive/index.ts";
import { SherdError } from "../../core/base/index.ts";
import type { ClusterMap } from "../../core/replication/cluster/index.ts";
import type { ArchivedCluster } from "../archive/types.ts";
import { runWorkers } from "../data/workers.ts";

const READS_MAX = 8;
const READ_BYTES: number = 2 * 1024 * 1024;
/** The pauses after a read that has failed, and after one that has found nothing although the replay waits. */
const RETRY_MS = 100;
const IDLE_MS = 2;

/**
 * Continues an archive with the entries that it does not have yet, which it reads from the nodes as an archiver does.
 * The archive is a second behind, and a transaction that waited so long for it would seldom find its keys unchanged.
 */
export class LiveLog {
  /** Where the logs ended in the first round since `restart`, once that has ended. */
  ends: readonly LogPosition[] | undefined;
  /** Why the last read has failed, if it has. */
  outage: SherdError | undefined;
  readonly #cluster: ArchivedCluster;
  readonly #rounds: Rounds;
  #map: ClusterMap;
  #isInRound = false;

  constructor(cluster: ArchivedCluster, archived: RoundsState, map: ClusterMap) {
    this.#cluster = cluster;
    this.#rounds = new Rounds(archived);
    this.#map = map;
  }

  restart(): void {
    this.#isInRound = false;
    this.ends = undefined;
  }

  /** Reads each group at most once. During an outage, it returns the entries that it could get. */
  async next(number: number): Promise<MirroredSegment> {
    const runs: LogRun[] = [];
    const hadEnds = this.ends !== undefined;
    try {
      await this.#read(runs);
      this.outage = undefined;
      if (hadEnds && runs.length === 0) await sleep(IDLE_MS);
    } catch (error) {
      if (!(error instanceof SherdError && error.code === "SHERD_UNREACHABLE")) throw error;
      [this.outage, this.#isInRound] = [error, false];
      await sleep(RETRY_MS);
    }
    const { broken, state } = this.#rounds;
    if (broken === undefined) return { number, state, map: this.#map, runs };
    throw new SherdError("SHERD_NOT_RESTORABLE", `The cluster's logs do not continue the archive, because ${broken}.`, {
      advice: "Check that `sherd backup --follow` runs, and repeat the command when the archive has caught up.",
    });
  }

  async #read(runs: LogRun[]): Promise<void> {
    const rounds = this.#rounds;
    if (!this.#isInRound) {
      this.#map = await this.#cluster.map();
      if (!rounds.begin(this.#map)) return;
      this.#isInRound = true;
    }
    await runWorkers(rounds.pending(), READS_MAX, async ({ group, from }) => {
      const run = rounds.accept(group, await this.#cluster.readLog(group, from, READ_BYTES));
      if (run !== undefined) runs.push(run);
    });
    if (rounds.pending().length > 0) return;
    this.#isInRound = false;
    if (rounds.end(await this.#cluster.map())) this.ends ??= rounds.state.positions;
  }
}
