/** The number of commands that a connection starts between two checks of the clock. */
export const COMMANDS_PER_CLOCK_CHECK = 64;
/** This many clients are served at the end of an event-loop iteration before the clock is checked. */
export const CLIENTS_PER_ITERATION_MIN = 128;
/** The length of the time slice, which all clients share. */
const TIME_SLICE_MS = 10;

/**
 * Limits how long the node processes client input at a time. One client can deliver a million PINGs in one event-loop
 * iteration, which would delay the replies of all other clients. Each client may start a few commands even after the
 * time slice has ended.
 */
export class IntakeTimeSlice {
  readonly #nowMs: () => number;
  /** Undefined until a client has sent enough commands for the clock to be checked. */
  #endsMs: number | undefined;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  begin(): void {
    this.#endsMs = undefined;
  }

  get isOver(): boolean {
    const nowMs = this.#nowMs();
    this.#endsMs ??= nowMs + TIME_SLICE_MS;
    return nowMs >= this.#endsMs;
  }
}
