import type { Env } from "../../env/index.ts";
import type { Work } from "../../segments/index.ts";
import type { AdmissionControl, ScheduledWork } from "../admission/index.ts";

/** This is below LONG_WORK_MS, so that a time slice starts no cooldown. */
const TIME_SLICE_MS = 3;
/** The clock is read after this much work. */
const CLOCK_CHECK_BYTES: number = 64 * 1024;

export interface TaskServices {
  readonly env: Pick<Env, "monotonicMs">;
  readonly admission: Pick<AdmissionControl, "enqueue" | "limits" | "sliceMs">;
}

/** Says whose time a task uses, and learns how much. */
export interface TimeShare {
  /** Tasks with the same client get their time slices in turns, and together as much time as any other client. Without one, the task is its own. */
  client: object | undefined;
  /** The task counts the time slices that it has used, also the parts before it waits. */
  usedSlices: number;
}

/** Runs a coroutine in the time slices of admission control. */
export class Task implements ScheduledWork {
  readonly #services: TaskServices;
  readonly #onError: (error: unknown) => void;
  readonly #share: TimeShare | undefined;
  /** It is undefined once the task has ended. */
  #work: Work | undefined;
  #isRunning = false;

  /** The work begins in a time slice. */
  constructor(services: TaskServices, work: Work, onError: (error: unknown) => void, share?: TimeShare) {
    this.#services = services;
    this.#work = work;
    this.#onError = onError;
    this.#share = share;
    this.#enqueue();
  }

  get client(): unknown {
    return this.#share?.client ?? this;
  }

  get hasEnded(): boolean {
    return this.#work === undefined;
  }

  /** Runs the coroutine's `finally` blocks. If the task cancels itself, that happens at its next yield. */
  cancel(): void {
    const work = this.#work;
    this.#work = undefined;
    if (!this.#isRunning) work?.return();
  }

  runTimeSlice(): boolean {
    const work = this.#work;
    if (work === undefined) return true;
    this.#isRunning = true;
    try {
      this.#run(work);
    } catch (error) {
      this.#work = undefined;
      this.#onError(error);
    }
    this.#isRunning = false;
    if (this.#work === undefined) work.return();
    return true;
  }

  #run(work: Work): void {
    const { env, admission } = this.#services;
    const startMs = env.monotonicMs();
    const endMs = startMs + Math.min(TIME_SLICE_MS, admission.sliceMs);
    let bytes = 0;
    for (let checkedBytes = 0; bytes < admission.limits.sliceBytes; ) {
      const step = work.next();
      if (step.done === true) this.#work = undefined;
      if (step.done === true || this.#work === undefined) return;
      if (typeof step.value !== "number") {
        this.#count(bytes, startMs);
        return step.value(this.#enqueue);
      }
      bytes += step.value;
      if (bytes - checkedBytes < CLOCK_CHECK_BYTES) continue;
      checkedBytes = bytes;
      if (env.monotonicMs() >= endMs) break;
    }
    this.#count(bytes, startMs);
    this.#enqueue();
  }

  #count(bytes: number, startMs: number): void {
    if (this.#share === undefined) return;
    const { env, admission } = this.#services;
    const slices = Math.max(bytes / admission.limits.sliceBytes, (env.monotonicMs() - startMs) / TIME_SLICE_MS);
    this.#share.usedSlices += Math.min(1, slices);
  }

  readonly #enqueue = (): void => {
    if (this.#work !== undefined) this.#services.admission.enqueue(this, true);
  };
}
