/** How far the copy of one master is. The fields appear in the output of `--json`. */
export type FollowerStatus = {
  /** The reason why there is no connection to the master. */
  readonly outage: string | undefined;
} & (
  | { readonly phase: "waiting" | "receiving" | "checking" }
  | { readonly phase: "loading"; readonly loadedKeys: number; readonly totalKeys: number }
  | {
      readonly phase: "following";
      readonly lagBytes: number;
      readonly lagMs: number;
      readonly commands: number;
      readonly omissions: number;
    }
);

export type MasterStatus = FollowerStatus & { readonly name: string };
