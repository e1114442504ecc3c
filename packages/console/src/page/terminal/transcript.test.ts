import { expect, test } from "vitest";
import { utf8 } from "../../model/bytes.ts";
import { commandsIn } from "../../model/command-line.ts";
import type { NodeAccess } from "../common/node.ts";
import { Transcript } from "./transcript.ts";

/** Enters the inputs without waiting, and returns the commands in the order in which they were sent. */
async function sentFor(inputs: readonly string[], replyTo: (line: string) => Promise<string>): Promise<string[]> {
  const sent: string[] = [];
  const send = (args: readonly Uint8Array[]): Promise<string> => {
    sent.push(args.map(utf8).join(" "));
    return replyTo(sent.at(-1) as string);
  };
  const transcript = new Transcript({ connect: async () => ({ send }) } as unknown as NodeAccess, () => {});
  await Promise.all(inputs.map((input) => transcript.run(commandsIn(input))));
  return sent;
}

test("an input does not run between the lines of an earlier one", async () => {
  const inputs = ["SELECT 1\nDEL a\nDEL b", "SELECT 2\nDEL c", "GET d"];
  expect(await sentFor(inputs, async () => "OK")).toEqual(inputs.join("\n").split("\n"));
});

test("an input is sent while the last command of an earlier one blocks", async () => {
  let unblock: (reply: string) => void;
  const reply = new Promise<string>((resolve) => (unblock = resolve));
  const replyTo = (line: string): Promise<string> => {
    if (line === "PING") unblock("OK");
    return reply;
  };
  expect(await sentFor(["BLPOP k 0", "PING"], replyTo)).toEqual(["BLPOP k 0", "PING"]);
});

test("a lost connection ends an input, and keeps no later one waiting", async () => {
  const lose = (): Promise<string> => Promise.reject(new Error("The connection is closed."));
  expect(await sentFor(["SELECT 1\nDEL a", "PING"], lose)).toEqual(["SELECT 1", "PING"]);
});
