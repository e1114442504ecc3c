/** Which options a command leaves unused in which of its modes. Combinations that are always errors are not listed. */

/** These options select what a command acts on. If one were ignored, the command would act on something else. */
export const TARGET_FLAGS: ReadonlySet<string> = new Set([
  "--url",
  "--host",
  "--port",
  "--http-port",
  "--resp-port",
  "--from",
  "--to",
  "--machines",
  "--machine",
  "--zone",
  "--storage",
  "--storage-loc",
  "--data",
  "--shard",
  "--database",
  "--match",
  "--keys-from",
  "--into-database",
]);

export type Mode = {
  /** The mode applies if this option is given, and none of `without` is. */
  readonly with?: string;
  readonly without?: readonly string[];
  /** No unused option can be meant as this mode's target, so all of them get only a warning. */
  readonly isUnambiguous?: true;
} & ({ readonly ignores: readonly string[] } | { readonly usesOnly: readonly string[] });

const ACCESS = ["user", "password", "tls", "ca", "cert", "key", "tls-ca", "tls-cert", "tls-key"];
const ACCESS_FLAGS = [...ACCESS.map((name) => `--${name}`), "--no-tls"];
const ONE_NODE: readonly Mode[] = [{ without: ["--machine"], ignores: ["--yes"] }];

export const MODES: Readonly<Record<string, readonly Mode[]>> = {
  backup: [
    // Like `restore --list`, this only reads the place that its argument names.
    { with: "--verify", usesOnly: ["--json"], isUnambiguous: true },
    { without: ["--keep"], ignores: ["--allow-shrink"] },
  ],
  bench: [
    { with: "--failover", usesOnly: ["--data", "--kills", "--workers", "--json", ...ACCESS_FLAGS] },
    { without: ["--failover"], ignores: ["--data", "--kills"] },
  ],
  check: [{ with: "--data", usesOnly: ["--json"] }],
  "cluster drain": ONE_NODE,
  "cluster recover": [{ with: "--cancel", ignores: ["--yes"] }],
  "cluster remove": ONE_NODE,
  "cluster replace": ONE_NODE,
  "cluster resume": [{ without: ["--skip"], ignores: ["--yes"] }],
  copy: [
    ...["--follow", "--finish", "--verify"].map((flag) => ({ with: flag, ignores: ["--no-snapshot"] })),
    { without: ["--follow", "--finish"], ignores: ["--spool"] },
    { with: "--without-source", ignores: ACCESS.map((name) => `--from-${name}`) },
  ],
  export: [
    { with: "--data", usesOnly: ["--format", "--rdb-target", "--users", "--compress", "--no-snapshot", "--json"] },
  ],
  // Given alone, the host of a node looks like the host on which to restart the nodes.
  "machine restart": [{ without: ["--machines", "--http-port"], ignores: ["--host"] }],
  restore: [
    { with: "--list", usesOnly: ["--json"], isUnambiguous: true },
    { with: "--output", ignores: ["--timeout", ...ACCESS_FLAGS] },
  ],
};
