/** The time by which keys expire. Unlike `Env.wallMs`, it does not jump when only this host's clock does. */
export interface Clock {
  /** Whole milliseconds since 1970. It is 0, which advances no log time, while the node does not know the time. */
  timeMs(): number;
  /** Whether a timestamp is seconds ahead of the time on which a majority of the clocks has recently agreed. */
  isFarAhead(timeMs: number): boolean;
}
