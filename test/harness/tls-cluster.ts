import { readFileSync } from "node:fs";
import type { SecureContextOptions } from "node:tls";
import { type IssuedFiles, TestAuthority } from "../../packages/server/src/platform/tls/testing/authority.ts";
import { TestCluster } from "./cluster.ts";

export const NODES = ["node-1", "node-2", "node-3"] as const;

interface Place {
  readonly cluster: TestCluster;
  readonly authority: TestAuthority;
  /** Each node's certificate files. The node uses them for both client and peer connections. */
  readonly files: Map<string, IssuedFiles>;
  readonly client: IssuedFiles;
  /** The certificate that clients present, and the CA that they trust. */
  readonly tls: SecureContextOptions;
}

export const flagsOf = ({ cert, key, ca }: IssuedFiles): string[] => [
  "--tls-cert",
  cert,
  "--tls-key",
  key,
  "--tls-ca",
  ca,
];

/** Three nodes, each with a certificate of its own, made but not started. */
export async function place(): Promise<Place> {
  const authority = await TestAuthority.create();
  const files = new Map<string, IssuedFiles>();
  for (const name of NODES) files.set(name, await authority.issue(name));
  const client = await authority.issue("client", { usage: "client" });
  const tls = { ca: authority.text, cert: readFileSync(client.cert), key: readFileSync(client.key) };
  const args = (name: string): string[] => flagsOf(files.get(name) as IssuedFiles);
  const cluster = await TestCluster.create({ nodes: 3, shards: 3, args, tls });
  return { cluster, authority, files, client, tls };
}
