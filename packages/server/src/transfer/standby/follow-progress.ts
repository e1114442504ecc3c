import { timeText } from "../../terminal/output.ts";
import { countOfKeys } from "../data/index.ts";
import { RELOAD_STANDBY } from "../replay/index.ts";
import { completeToMs, doubtOf } from "./checkpoint.ts";
import type { MirrorPosition } from "./mirror-types.ts";

/** Receives a message without a line end, and its figures. */
export type Notify = (message: string, fields?: Readonly<Record<string, number>>) => void;

const REPORT_MS = 10_000;
/** Reaching this lag is reported at once. */
const CAUGHT_UP_MS = 5_000;

/** Prints the lag by a timer, so that it also appears while the follower waits for either side. */
export class ProgressReporter {
  readonly #notify: Notify;
  readonly #timer: NodeJS.Timeout = setInterval(() => this.#report(), REPORT_MS);
  #position: MirrorPosition | undefined;
  #loadedKeys: number | undefined;
  #isBehind = true;

  constructor(notify: Notify) {
    this.#notify = notify;
  }

  onLoad(keys: number): void {
    [this.#position, this.#loadedKeys] = [undefined, keys];
  }

  onPosition(position: MirrorPosition): void {
    const isNews = this.#position === undefined || doubtOf(this.#position) !== doubtOf(position);
    this.#position = position;
    if (
      isNews ||
      (this.#isBehind && position.upstream?.isPartial !== true && Date.now() - completeToMs(position) < CAUGHT_UP_MS)
    )
      this.#report();
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #report(): void {
    const [position, loadedKeys] = [this.#position, this.#loadedKeys];
    if (position === undefined) {
      if (loadedKeys !== undefined) this.#notify(`loading: ${countOfKeys(loadedKeys)} so far`, { loadedKeys });
      return;
    }
    const [timeMs, doubt] = [completeToMs(position), doubtOf(position)];
    if (position.upstream?.isPartial === true)
      return this.#notify("waiting for the source, which is a standby that is being loaded");
    const lagMs = Math.max(0, Date.now() - timeMs);
    this.#isBehind = lagMs >= CAUGHT_UP_MS;
    this.#notify(`lag ${(lagMs / 1_000).toFixed(1)} s: the target has all writes up to ${timeText(timeMs)}`, {
      lagMs,
      completeToMs: timeMs,
    });
    if (doubt !== undefined)
      this.#notify(`warning: some values may be wrong, because ${doubt}. As a last resort, ${RELOAD_STANDBY}`);
  }
}
