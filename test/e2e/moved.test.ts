import { RespConnection, RespError } from "@sherd/client";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";

test("MOVED names the hash slot of the key in every database, also in a transaction", async () => {
  const cluster = await TestCluster.start({ nodes: 3 });
  const replies: unknown[] = [];
  for (const name of ["node-1", "node-2", "node-3"]) {
    const node = await RespConnection.open({ host: "127.0.0.1", port: cluster.node(name).clusterPort });
    onTestFinished(() => node.destroy());
    expect(await node.call(["SELECT", "2"])).toBe("OK");
    replies.push(await node.call(["GET", "foo"]));
    await node.call(["MULTI"]);
    replies.push(await node.call(["GET", "foo"]));
  }
  const told = replies.filter((reply) => reply instanceof RespError).map(({ message }) => message.replace(/ \S+$/, ""));
  expect(new Set(told)).toEqual(new Set(["MOVED 12182"]));
});
