import { expect, test } from "vitest";
import { type EmbeddedOptions, startNode } from "./index.ts";

test.each([
  ["undefined", undefined],
  ["null", null],
  ["a path", "./data"],
])("options that are not an object are rejected with an error code: %s", async (_, options) => {
  await expect(startNode(options as unknown as EmbeddedOptions)).rejects.toMatchObject({
    code: "SHERD_CONFIG_INVALID",
    detail: expect.stringContaining('{ data: "./data" }'),
  });
});

test.each<EmbeddedOptions>([
  { data: "./data" },
  { cluster: "cluster.json" },
  { name: "node-2" },
  { join: ["127.0.0.1:1"] },
  { joinToken: "token" },
  { seeds: ["127.0.0.1:1"] },
  { listen: "127.0.0.1" },
  { insecure: true },
  { host: "192.0.2.1" },
])("a temporary node refuses %o", async (options) => {
  await expect(startNode({ temporary: true, ...options })).rejects.toMatchObject({
    code: "SHERD_CONFIG_INVALID",
    detail: expect.stringMatching(new RegExp(`(remove|The) ${Object.keys(options).join()}\\b.* temporary`)),
  });
});

test.each([{}, { temporary: false }, { temporary: "false" }, { temporaryCluster: {}, data: "./data" }])(
  "%o does not start a temporary node",
  async (options) => {
    await expect(startNode(options as EmbeddedOptions)).rejects.toMatchObject({ code: "SHERD_CONFIG_INVALID" });
  },
);
