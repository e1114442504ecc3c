import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { RespConnection, RespError, type RespValue } from "@sherd/client";
import { expect, onTestFinished } from "vitest";
import { TestCluster } from "./cluster.ts";
import { eventually } from "./wait.ts";

export const ADMIN = { username: "admin", password: "secret" } as const;
export const ALICE = { username: "alice", password: "pw" } as const;

/** The HTTP Authorization header of the user `admin`. */
export const AUTHORIZATION = `Basic ${Buffer.from("admin:secret").toString("base64")}`;

interface Person {
  readonly username: string;
  readonly password: string;
}

/** Starts a cluster that only `admin` can log in to. With four nodes, one has no replica of the cluster map. */
export async function startWithUsers(nodes: 3 | 4): Promise<TestCluster> {
  const directory = mkdtempSync(join(tmpdir(), "sherd-users-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, "users.acl");
  writeFileSync(file, "user admin on >secret ~* &* +@all\nuser default off\n");
  return TestCluster.start({ nodes, shards: 3, args: () => ["--acl-file", file] });
}

export async function dial(
  cluster: TestCluster,
  name: string,
  who?: Person,
  port: "respPort" | "clusterPort" = "respPort",
) {
  const node = cluster.node(name);
  const connection = await RespConnection.open({ host: node.host, port: node[port], ...who });
  onTestFinished(() => connection.destroy());
  return connection;
}

export async function ask(connection: RespConnection, ...command: string[]): Promise<string> {
  const shown = (value: RespValue): string => {
    if (value instanceof RespError) return `-${value.message}`;
    return value instanceof Uint8Array ? Buffer.from(value).toString() : JSON.stringify(value);
  };
  return shown(await connection.call(command));
}

/** Returns the names of the nodes that accept the user's login. */
export async function admitting(cluster: TestCluster, who: Person, names = cluster.names): Promise<string[]> {
  const admitted: string[] = [];
  for (const name of names) {
    const opened = await dial(cluster, name, who).catch((error: Error) => error);
    if (opened instanceof RespConnection) admitted.push(name);
    else expect(opened.message).toContain("WRONGPASS");
  }
  return admitted;
}

export const see = (cluster: TestCluster, who: Person, names: readonly string[]): Promise<true> =>
  eventually(`${who.username} to be let in at ${names.join()}`, 60_000, async () => {
    expect(await admitting(cluster, who)).toEqual(names);
    return true as const;
  });
