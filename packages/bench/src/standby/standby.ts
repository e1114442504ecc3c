import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { RespConnection, RespError } from "@sherd/client";
import { type ProcessCluster, SherdProcess, sherd } from "@sherd/testkit";
import { Archiver } from "../archive/archiver.ts";
import { withCluster } from "../with-cluster.ts";

const POLL_MS = 50;

const connect = ({ firstNode }: ProcessCluster): Promise<RespConnection> =>
  RespConnection.open({ host: firstNode.host, port: firstNode.respPort, inflightMax: 100_000 });
const urlOf = ({ firstNode }: ProcessCluster): string => `${firstNode.host}:${firstNode.respPort}`;

/** Returns whether the write was accepted. Any refusal but READONLY is an error. */
export async function trySet(connection: RespConnection, key: string, value: string): Promise<boolean> {
  const reply = await connection.call(["SET", key, value]);
  if (reply instanceof RespError && reply.kind !== "READONLY") throw new Error(`SET failed: ${reply.message}`);
  return reply === "OK";
}

/** Returns "" for a missing key, and while a standby is loading. */
export async function get(connection: RespConnection, key: string): Promise<string> {
  const reply = await connection.call(["GET", key]);
  if (reply instanceof RespError && reply.kind !== "LOADING") throw new Error(`GET failed: ${reply.message}`);
  return reply instanceof Uint8Array ? Buffer.from(reply).toString() : "";
}

export interface Standby {
  readonly source: RespConnection;
  readonly target: RespConnection;
  readonly followerPid: number;
  readonly archive: string;
  /** Waits for a moment, and throws if the archiver or the follower has ended. */
  pause(): Promise<void>;
  /** Waits until a new write has reached the target. */
  caughtUp(): Promise<void>;
  promote(): Promise<void>;
}

/** Starts an archiver, a target of the source's shape and a follower, and calls `use` once the target is current. */
export function withStandby<Result>(from: ProcessCluster, use: (standby: Standby) => Promise<Result>): Promise<Result> {
  return Archiver.during(from, (archiver) =>
    withCluster({ nodes: from.names.length, shards: from.file.shards }, async (to) => {
      const [source, target] = [await connect(from), await connect(to)];
      const restore = ["restore", archiver.destination, "--url", urlOf(to)];
      const follower = new SherdProcess([...restore, "--follow"]);
      const pause = async (): Promise<void> => {
        for (const { running, output } of [archiver.process, follower])
          if (!running) throw new Error(`a process has ended:\n${output}`);
        await sleep(POLL_MS);
      };
      const caughtUp = async (): Promise<void> => {
        const mark = randomUUID();
        await trySet(source, "mark", mark);
        while ((await get(target, "mark")) !== mark) await pause();
      };
      const promote = async (): Promise<void> => {
        const { code, output } = await sherd(...restore, "--promote", "--source", urlOf(from));
        if (code !== 0) throw new Error(`the promotion has failed:\n${output}`);
      };
      try {
        await caughtUp();
        return await use({
          source,
          target,
          followerPid: follower.pid,
          archive: archiver.destination,
          pause,
          caughtUp,
          promote,
        });
      } finally {
        for (const connection of [source, target]) connection.destroy();
        await follower.signal("SIGTERM");
      }
    }),
  );
}
