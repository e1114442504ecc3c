import { expect, test } from "vitest";
import type { Shown } from "../connection/testing/fake-client.ts";
import { world } from "../connection/testing/world.ts";

test("SLOWLOG and MONITOR show each command of a pipeline as it was spelled", () => {
  const { node, client, another, iterate } = world({ manual: true });
  client.ask("CONFIG", "SET", "slowlog-log-slower-than", "0");
  const monitor = another();
  monitor.ask("MONITOR");
  const commands = ["cLiEnT gETnAME", "sEt a 1", "SET b 2", "set c 3"];
  for (const command of commands) client.send(...command.split(" "));
  node.answerAll();
  iterate(1);
  client.take();
  expect(monitor.take().map((line) => (line as string).replace(/^.*\] |"/g, ""))).toEqual(commands);
  const entries = client.ask("SLOWLOG", "GET", "4") as Shown[][];
  expect(entries.map((entry) => (entry[3] as string[]).join(" ")).reverse()).toEqual(commands);
});
