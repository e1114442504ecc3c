import type { AdmissionControl, ScheduledWork } from "../../execution/admission/index.ts";
import type { Reply } from "../../execution/commands/index.ts";

/** The replies that are sent in one step. Each makes a node send a command or another poll. */
export const POLL_REPLIES_PER_STEP = 256;

type Done = (reply: Reply) => void;

/**
 * The replies to the polls of blocked clients, which are held back while an entry is applied, and then sent in order.
 * One XADD or a change of leader can end thousands of polls, so all but the first replies wait for time slices.
 */
export class PollReplies implements ScheduledWork {
  readonly client: unknown = this;
  readonly #admission: Pick<AdmissionControl, "enqueue">;
  /** The steps to send, oldest first. None is empty. */
  readonly #steps: { readonly done: Done; readonly reply: Reply }[][] = [];
  /** The next step waits for a time slice. */
  #isQueued = false;

  constructor(admission: Pick<AdmissionControl, "enqueue">) {
    this.#admission = admission;
  }

  hold(done: Done, reply: Reply): void {
    const last = this.#steps.at(-1);
    if (last !== undefined && last.length < POLL_REPLIES_PER_STEP) last.push({ done, reply });
    else this.#steps.push([{ done, reply }]);
  }

  send(): void {
    if (!this.#isQueued && this.#steps.length > 0) this.runTimeSlice();
  }

  runTimeSlice(): true {
    const step = this.#steps.shift() ?? [];
    this.#isQueued = this.#steps.length > 0;
    if (this.#isQueued) this.#admission.enqueue(this, false);
    for (const { done, reply } of step) done(reply);
    return true;
  }
}
