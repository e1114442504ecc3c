/** `setTimeout` replaces a longer delay than this, about 24 days, by 1 ms. */
const DELAY_MS_MAX = 2 ** 31 - 1;

/** A timeout of any length, including `Infinity`. Every delay that a caller can choose must use it. */
export class Timer {
  #timeout: NodeJS.Timeout;

  constructor(onTime: () => void, delayMs: number) {
    this.#timeout = this.#start(onTime, delayMs);
  }

  cancel(): void {
    clearTimeout(this.#timeout);
  }

  #start(onTime: () => void, delayMs: number): NodeJS.Timeout {
    const goOn = (): void => {
      this.#timeout = this.#start(onTime, delayMs - DELAY_MS_MAX);
    };
    return delayMs > DELAY_MS_MAX ? setTimeout(goOn, DELAY_MS_MAX) : setTimeout(onTime, delayMs);
  }
}

/** A timer may be this late on an idle event loop. */
const USUAL_LATENESS_MS = 10;

/**
 * After this process was busy, Node runs the timers before it reads what has arrived meanwhile. So a timeout for a server
 * that is noticed late is extended once, by the time that this returns.
 */
export const extensionMsOf = (lateMs: number, timeoutMs: number): number =>
  lateMs > USUAL_LATENESS_MS ? Math.min(lateMs, timeoutMs) : 0;

/** Waits until `event` settles or the time has passed. */
export function waitAtMost(delayMs: number, event: Promise<unknown>): Promise<unknown> {
  let timer: Timer;
  const passed = new Promise<void>((resolve) => {
    timer = new Timer(resolve, Math.max(0, delayMs));
  });
  return Promise.race([event, passed]).finally(() => timer.cancel());
}
