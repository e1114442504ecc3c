import { coverageProbe } from "../../base/index.ts";
import type { AdmissionControl } from "./admission-control.ts";
import type { ScheduledWork } from "./fair-queue.ts";
import { TIME_SLICE_MS } from "./limits.ts";

/** Work in small steps. After each step it yields the cost of that step, in bytes. */
export type Task = Iterator<number, void>;

/** The cost of a system call on a socket: 5 to 20 microseconds. */
export const SOCKET_WORK_BYTES: number = 32 * 1024;

/**
 * Runs tasks whose work grows with the number of connections, one after another and in time slices. Together they count
 * as one client of admission control. The owner bounds the number of tasks.
 */
export class SlicedTasks implements ScheduledWork {
  readonly #admission: Pick<AdmissionControl, "enqueue" | "limits">;
  readonly #nowMs: () => number;
  /** The tasks before `#next` have ended. */
  #tasks: (Task | undefined)[] = [];
  #next = 0;
  #isQueued = false;

  constructor(admission: Pick<AdmissionControl, "enqueue" | "limits">, nowMs: () => number) {
    this.#admission = admission;
    this.#nowMs = nowMs;
  }

  get client(): this {
    return this;
  }

  get isEmpty(): boolean {
    return this.#tasks.length === 0;
  }

  /** The task begins in a time slice. */
  add(task: Task): void {
    this.#tasks.push(task);
    this.#enqueue();
  }

  /** Like `add`, but if no other task waits, this one runs at once for as long as a read may without admission. */
  start(task: Task): void {
    if (this.#tasks.push(task) > 1) return;
    for (let bytes = 0; !this.isEmpty && bytes <= this.#admission.limits.freeReadBytes; ) bytes += this.#step();
    this.#enqueue();
  }

  runTimeSlice(): boolean {
    this.#isQueued = false;
    const endMs = this.#nowMs() + TIME_SLICE_MS;
    let checkedBytes = 0;
    for (let bytes = 0; !this.isEmpty && bytes < this.#admission.limits.sliceBytes; ) {
      bytes += this.#step();
      if (bytes - checkedBytes < SOCKET_WORK_BYTES) continue;
      checkedBytes = bytes;
      if (this.#nowMs() >= endMs) break;
    }
    if (!this.isEmpty) coverageProbe("admission: a task continues in another time slice");
    this.#enqueue();
    return true;
  }

  #step(): number {
    const step = (this.#tasks[this.#next] as Task).next();
    if (step.done !== true) return step.value;
    this.#tasks[this.#next] = undefined;
    this.#next += 1;
    if (2 * this.#next >= this.#tasks.length) {
      this.#tasks = this.#tasks.slice(this.#next);
      this.#next = 0;
    }
    return 0;
  }

  #enqueue(): void {
    if (this.#isQueued || this.isEmpty) return;
    this.#isQueued = true;
    this.#admission.enqueue(this, true);
  }
}
