import { text } from "node:stream/consumers";
import { RespError, type RespValue } from "@sherd/client";
import { expect, test } from "vitest";
import { readChunks } from "./chunk-reader.ts";

const RESET = new RespError("TRYAGAIN read ECONNRESET");

function read(...replies: RespValue[]) {
  const asked: number[] = [];
  return { asked, result: text(readChunks(async (number) => replies[asked.push(number) - 1] ?? null, "shard 1")) };
}

test.concurrent("a base continues with the same chunk after each broken connection", async () => {
  const { asked, result } = read(RESET, RESET, Buffer.from("a"), RESET, RESET, Buffer.from("b"));
  expect([await result, asked]).toEqual(["ab", [0, 0, 0, 1, 1, 1, 2]]);
});

test.concurrent("a node that stays down or has lost the snapshot is given up", async () => {
  await expect(read(RESET, RESET, RESET, RESET).result).rejects.toThrow("SHERD_SNAPSHOT_LOST");
  await expect(read(new RespError("SNAPSHOTLOST It has expired")).result).rejects.toThrow("It has expired");
});
